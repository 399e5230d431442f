import type { Scheduler, Timer } from '../../base/ports/environment.js'
import type { Probe } from '../../base/ports/probe.js'
import { TimerScope } from '../../base/util/timer-scope.js'
import type { Partition } from '../../state/partition/partition.js'
import type { DigestMessage } from '../gossip/core/messages.js'
import type { FormerWritesBarrier } from './former-writes-barrier.js'

/** A new replica on a disk waits for its first peer for so long, then it numbers its writes. */
const ALONE_MS = 60_000

export interface StartupCheckOptions {
  readonly partitions: ReadonlyMap<string, Partition>
  readonly scheduler: Scheduler
  readonly probe?: Probe | undefined
  readonly graceMs: number
  readonly formerWrites: FormerWritesBarrier
  /** This process has made the replica that it writes as: nobody can know more of it. */
  readonly isNew: boolean
  /** The clock by which the replica was named: one that was never set begins in 1970. */
  readonly isClockSet: boolean
  readonly hasDisk: boolean
  /** Who else belongs to the mesh as far as known, and who was configured. */
  readonly others: () => readonly string[]
  /** The peers have had their time to say what they know of this server's writes. */
  readonly onVerified: () => void
  /** Caught up with the first peer. */
  readonly onReady: () => void
}

/**
 * The first moments of a node. It may number no new write until its peers have reported which of its former ones they
 * know (invariant I2). It is ready once it has what the first peer had.
 *
 * Verified means: the grace time has passed since the first peer was heard. It is not enough to hear all known peers
 * sooner. A backup does not know which servers joined later, and the first peer may be new itself.
 * A server that reaches none of its peers stays unverified: it has nobody to send numbered writes to.
 *
 * A new replica is verified by the first peer. That one may know a later replica of this server, whose clock has gone back
 * since. What the new one had numbered would then be refused as long forgotten. When the clock was never set, that is
 * likely, and the first peer may not know. So the new replica waits for the grace time as any other.
 */
export class StartupCheck {
  private verified = false
  private ready = false
  private graceTimer: Timer | undefined
  /** What the first peer had and this server lacked. */
  private missing: { partition: Partition; replica: string; number: number }[] | undefined

  private readonly timers: TimerScope

  constructor(private readonly options: StartupCheckOptions) {
    this.timers = new TimerScope(options.scheduler)
  }

  start(): void {
    if (this.options.others().length > 0) {
      // Writes without a number pile up on a disk.
      if (this.isTrusted && this.options.hasDisk) this.timers.after(ALONE_MS, () => this.verify())
      return
    }
    this.options.formerWrites.graceIsOver()
    this.verify()
    this.becomeReady()
  }

  stop(): void {
    this.timers.stop()
  }

  heardFrom(server: string, digest: DigestMessage): void {
    this.options.formerWrites.heardFrom(server, digest)
    for (const { partition: name } of digest.partitions) {
      const partition = this.options.partitions.get(name)
      if (partition) this.options.formerWrites.areOthersHere(partition)
    }
    if (this.isTrusted) this.verify()
    this.graceTimer ??= this.timers.after(this.options.graceMs, () => this.graceIsOver())
    if (this.ready || this.missing) return
    this.missing = digest.partitions.flatMap(({ partition: name, rows }) => {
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
    // One at a time: what is here stays here, and thousands of replicas may be on their way.
    for (let last = this.missing.at(-1); last !== undefined; last = this.missing.at(-1)) {
      const isAwaited = last.partition.takes !== 'nothing'
      if (isAwaited && isMissing(last.partition, last.replica, last.number)) return
      this.missing.pop()
    }
    this.becomeReady()
  }

  /** Peers that were not heard within the grace time may stay away for long. */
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

/** What a peer still holds of a replica that has been folded is not waited for. */
function isMissing(partition: Partition, replica: string, number: number): boolean {
  return partition.known(replica) < number && !partition.folds.isReleased(replica)
}
