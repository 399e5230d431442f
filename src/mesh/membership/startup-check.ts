import type { Scheduler, Timer } from '../../base/ports/environment.js'
import type { Probe } from '../../base/ports/probe.js'
import { TimerScope } from '../../base/util/timer-scope.js'
import type { Partition } from '../../state/partition/partition.js'
import type { DigestMessage } from '../gossip/core/messages.js'
import type { FormerWritesBarrier } from './former-writes-barrier.js'

/** How long a new replica with a disk waits for its first peer before it numbers its writes anyway. */
const ALONE_MS = 60_000

export interface StartupCheckOptions {
  readonly partitions: ReadonlyMap<string, Partition>
  readonly scheduler: Scheduler
  readonly probe?: Probe | undefined
  readonly graceMs: number
  readonly formerWrites: FormerWritesBarrier
  /** This process created its replica, so no peer can know writes of it that are missing here. */
  readonly isNew: boolean
  /** Whether the clock that named the replica was set. An unset clock starts in 1970. */
  readonly isClockSet: boolean
  readonly hasDisk: boolean
  /** The other known members of the mesh and the configured peers. */
  readonly others: () => readonly string[]
  /** False while the peers that this server has met may not be its mesh. */
  readonly mayBeReady?: () => boolean
  /** Called once the peers have had time to report which of this server's writes they hold. */
  readonly onVerified: () => void
  /** Caught up with the first peer. */
  readonly onReady: () => void
}

/**
 * Guards the start of a node. The node assigns no sequence numbers until it is *verified*, which means that its
 * peers have had time to report which of its earlier writes they hold (invariant I2). It is *ready* once it has
 * caught up with the first peer.
 *
 * A node is verified when the grace period has passed since it first heard a peer. Hearing all known peers sooner is
 * not enough: a restored backup does not know the servers that joined later, and the first peer may itself be new. A
 * node that reaches no peer stays unverified, since it has nobody to send numbered writes to.
 *
 * A new replica is verified by its first peer. It must wait for that peer, which may know a later replica of this
 * server if the clock has gone back. Writes numbered by the new replica would then be refused as obsolete. With an
 * unset clock this case is likely and the first peer may not know of it, so the new replica waits for the full grace
 * period.
 */
export class StartupCheck {
  private verified = false
  private ready = false
  private awaitsFirstPeer = false
  private graceTimer: Timer | undefined
  /** What the first peer had and this server lacked. */
  private missing: { partition: Partition; replica: string; number: number }[] | undefined

  private readonly timers: TimerScope

  constructor(private readonly options: StartupCheckOptions) {
    this.timers = new TimerScope(options.scheduler)
  }

  start(): void {
    this.awaitsFirstPeer = true
    this.membersChanged()
    // Do not wait forever, because unnumbered writes accumulate on disk.
    if (this.awaitsFirstPeer && this.isTrusted && this.options.hasDisk)
      this.timers.after(ALONE_MS, () => this.verify())
  }

  /** A server has nobody to wait for if it knows no other, which is also so once an operator has retired them all. */
  membersChanged(): void {
    if (!this.awaitsFirstPeer || this.options.others().length > 0) return
    this.awaitsFirstPeer = false
    this.options.formerWrites.graceIsOver()
    this.verify()
    this.becomeReady()
  }

  stop(): void {
    this.awaitsFirstPeer = false
    this.timers.stop()
  }

  heardFrom(server: string, digest: DigestMessage): void {
    this.awaitsFirstPeer = false
    this.options.formerWrites.heardFrom(server, digest)
    for (const { partition: name } of digest.partitions) {
      const partition = this.options.partitions.get(name)
      if (partition) this.options.formerWrites.areOthersHere(partition)
    }
    if (this.isTrusted) this.verify()
    this.graceTimer ??= this.timers.after(this.options.graceMs, () => this.graceIsOver())
    if (this.ready) return
    this.missing ??= digest.partitions.flatMap(({ partition: name, rows }) => {
      const partition = this.options.partitions.get(name)
      if (!partition) return []
      const lacking = rows.filter(
        ({ replica, first }) =>
          replica !== partition.ownReplica.replica && isMissing(partition, replica, first),
      )
      return lacking.map((row) => ({ partition, replica: row.replica, number: row.first }))
    })
    this.progressed()
  }

  /** Something has been merged. */
  progressed(): void {
    if (this.ready || !this.missing) return
    // Check only the last missing row: merged writes stay merged, and thousands of replicas may be outstanding.
    for (let last = this.missing.at(-1); last !== undefined; last = this.missing.at(-1)) {
      const isAwaited = last.partition.takes !== 'nothing'
      if (isAwaited && isMissing(last.partition, last.replica, last.number)) return
      this.missing.pop()
    }
    if (this.options.mayBeReady?.() !== false) this.becomeReady()
  }

  /**
   * Stops waiting for peers that were not heard within the grace period, since they may stay away for a long time.
   */
  private graceIsOver(): void {
    this.options.probe?.startupGraceOver?.({ graceMs: this.options.graceMs })
    this.options.formerWrites.graceIsOver()
    this.verify()
  }

  private get isTrusted(): boolean {
    return this.options.isNew && this.options.isClockSet
  }

  /** A new incarnation has nothing to verify. */
  verify(): void {
    if (this.verified) return
    this.verified = true
    this.options.onVerified()
  }

  private becomeReady(): void {
    this.ready = true
    this.options.onReady()
  }
}

/**
 * Writes of a replica that has been folded and released do not count as missing, even if a peer still holds them.
 */
function isMissing(partition: Partition, replica: string, number: number): boolean {
  return partition.known(replica) < number && !partition.folds.isReleased(replica)
}
