import type { ItemNames } from '../../base/model/items/item-names.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import type { CheckpointLog } from '../../durable/checkpoints/checkpoint-log.js'
import type { WriteGroup } from '../../durable/commit/write-group.js'
import { type LedgerFilter, type LedgerLine, passes } from '../../durable/ledger/entry.js'
import type { Ledger } from '../../durable/ledger/ledger.js'
import { HELD_MS, isSummable } from '../../durable/ledger/summed-lines.js'
import { type HeldLine, HeldLines } from './held-lines.js'

/** The moves of a track that has more than these get lines of their own, so that they always fit into the ledger's queue at once. */
const LINES_OF_TRACK = 1_024
/** A track is remembered for so long after its last line, in case the wall clock steps back. */
const IDLE_TRACK_MS = 60_000
const SWEEP_EVERY_MS = 10_000

/** What `ContainerLines` needs of its node. */
export interface ContainerLinesParts {
  readonly ledger: Pick<Ledger, 'counts' | 'flush' | 'heldLines' | 'machines' | 'secureHeldLines'>
  readonly checkpoints: Pick<CheckpointLog, 'markBefore' | 'nextNumber'>
  readonly names: Pick<ItemNames, 'revision'>
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  /** Records a line once that commit is durable. */
  readonly write: (line: LedgerLine, group: WriteGroup) => void
}

/** Drives `HeldLines` on a node with `batchContainers`: it chooses the lines to hold, and ends their wait. */
export class ContainerLines {
  private readonly held: HeldLines
  private timer: Timer | undefined

  constructor(private readonly parts: ContainerLinesParts) {
    this.held = new HeldLines((line, group) => {
      // The last save of a chunk comes after its containers were detached.
      parts.ledger.machines.claim(line)
      parts.write(line, group)
    })
    parts.ledger.heldLines = () => this.held.durableLines()
    parts.ledger.secureHeldLines = () => this.secure()
  }

  /** Takes the line of each operation in the turn of that operation. Unless it returns true, the caller writes the line. */
  holds(line: LedgerLine, group: WriteGroup): boolean {
    const { checkpoints, ledger, names } = this.parts
    const track = this.held.trackOf(line, ledger.machines.isAttached(line.by))
    if (!track) return false
    this.sweepLater()
    const held = { line, group, number: checkpoints.nextNumber - 1, namesRevision: names.revision }
    if (isSummable(line) && this.held.hold(track, held)) {
      ledger.counts.add(line)
      return true
    }
    this.held.makeWayFor(track, line)
    return false
  }

  /**
   * A save is stored that contains the scope's operations below that number. They are final only once the journal says so,
   * because until then a crash would let an earlier save undo them.
   */
  saved(scope: string, number: number, whenJournalled: () => Promise<void>): void {
    if (!this.held.hasScope(scope)) return
    whenJournalled().then(
      () => this.held.sumBelow(scope, number),
      // The journal reports its own failure. Single lines are right whether or not their moves are final.
      () => this.release((held) => held[0]!.line.scopes![0] === scope),
    )
  }

  /** Writes the held lines that pass a filter, and the others of their tracks, each as a line of its own. */
  writeMatching(filter: LedgerFilter): Promise<void> {
    return this.release((held) => held.some(({ line }) => passes(line, filter)))
  }

  /** Writes all held lines. Call it after this server's last write. */
  close(): Promise<void> {
    this.timer?.cancel()
    return this.release(() => true)
  }

  /**
   * A snapshot lacks the moves that the undo log has given up. It also has only the present key of a renamed item, which may have
   * meant another item at the time of the move.
   */
  private async secure(): Promise<void> {
    const { checkpoints, ledger, names } = this.parts
    await this.release(([oldest]) => {
      const { line, namesRevision, number } = oldest!
      return namesRevision !== names.revision || !checkpoints.markBefore(line.scopes![0]!, number)?.isKept
    })
    await ledger.flush()
  }

  /** All held lines together would overflow the ledger's queue, so this waits for the disk in between. */
  private async release(isDue: (held: readonly HeldLine[]) => boolean): Promise<void> {
    let queued = 0
    for (const track of this.held.tracks()) {
      if (track.held.length === 0 || !isDue(track.held)) continue
      queued += track.held.length
      this.held.release(track)
      if (queued < LINES_OF_TRACK) continue
      queued = 0
      await this.parts.ledger.flush()
    }
  }

  private sweepLater(): void {
    this.timer ??= this.parts.environment.scheduler.after(SWEEP_EVERY_MS, () => {
      const nowMs = this.parts.environment.clock.wallMs()
      this.timer = undefined
      this.held.forgetBefore(nowMs - IDLE_TRACK_MS)
      if (!this.held.isEmpty) this.sweepLater()
      void this.release(
        (held) => held.length > LINES_OF_TRACK || Math.abs(nowMs - held[0]!.line.timeMs) >= HELD_MS,
      )
    })
  }
}
