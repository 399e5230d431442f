import type { Scheduler, Timer } from '../../base/ports/environment.js'
import type { Probe } from '../../base/ports/probe.js'
import { TimerScope } from '../../base/util/timer-scope.js'
import type { Partition } from '../../state/partition/partition.js'
import type { DigestMessage, LoadStage } from '../gossip/core/messages.js'
import { LoadWatch } from './core/load-watch.js'
import type { FormerWritesBarrier } from './former-writes-barrier.js'

/** How long a new replica with a disk waits for its first peer before it numbers its writes anyway. */
const ALONE_MS = 60_000

export interface StartupCheckOptions {
  readonly partitions: ReadonlyMap<string, Partition>
  readonly scheduler: Scheduler
  readonly nowMs: () => number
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
  /** See `LoadWatchPorts`. */
  readonly expected: () => readonly string[]
  readonly possibleHolders: () => readonly string[]
  readonly isFirstOfMesh: boolean
  /** Called once if a new server still waits for these after the grace period. */
  readonly onAwaiting?: (peers: readonly string[]) => void
  /** Whether this server has never finished a load, in this run or an earlier one. */
  readonly hasNeverLoaded: boolean
  /** See `StartKind.isStranded`. */
  readonly isStranded?: boolean
  /** Whether the mesh refuses this server's name, so that the peers which accept it are not the mesh. */
  readonly isRefused?: () => boolean
  /** False while the peers that this server has met may not be its mesh. */
  readonly mayBeReady?: () => boolean
  /** Whether this server takes no writes for the time being, and goes on with its own copy. */
  readonly doesWithoutLoad?: () => boolean
  /** Called once the peers have had time to report which of this server's writes they hold. */
  readonly onVerified: () => void
  /** Called when `stage` has changed. Its last value is 'loaded'. */
  readonly onStage: (stage: LoadStage) => void
}

/**
 * Guards the start of a node. The node assigns no sequence numbers until it is *verified*, which means that its
 * peers have had time to report which of its earlier writes they hold (invariant I2). It is *loaded* once it has
 * caught up with its peers (core/load-watch.ts).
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
  private isGraceOver = false
  private hasNamedAwaited = false
  awaitsFirstPeer = false
  private graceTimer: Timer | undefined
  private readonly load: LoadWatch
  stage: LoadStage = 'searching'

  private readonly timers: TimerScope

  constructor(private readonly options: StartupCheckOptions) {
    this.timers = new TimerScope(options.scheduler)
    options.formerWrites.isStranded = options.isStranded === true
    this.load = new LoadWatch({
      partitions: options.partitions,
      nowMs: options.nowMs,
      isNew: options.hasNeverLoaded,
      expected: () => (this.isGraceOver && !options.isRefused?.() ? [] : options.expected()),
      possibleHolders: options.possibleHolders,
      isFirstOfMesh: options.isFirstOfMesh,
    })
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
    this.load.end()
    this.updateStage()
  }

  stop(): void {
    this.awaitsFirstPeer = false
    this.timers.stop()
  }

  heardFrom(server: string, digest: DigestMessage, isReport = false): void {
    this.awaitsFirstPeer = false
    this.options.formerWrites.heardFrom(server, digest)
    for (const { partition: name } of digest.partitions) {
      const partition = this.options.partitions.get(name)
      if (partition) this.options.formerWrites.areOthersHere(partition)
    }
    if (this.isTrusted) this.verify()
    this.graceTimer ??= this.timers.after(this.options.graceMs, () => this.graceIsOver())
    if (!isReport) this.load.heard(server, digest)
    this.progressed()
  }

  linkDown(server: string): void {
    this.load.linkDown(server)
    this.progressed()
  }

  /** Something has been merged. */
  progressed(): void {
    if (this.stage === 'loaded' || this.timers.isStopped) return
    const isOver = this.load.isComplete() || this.options.doesWithoutLoad?.() === true
    if (isOver && this.options.mayBeReady?.() !== false && !this.options.isRefused?.()) this.load.end()
    this.updateStage()
    const awaited = this.isGraceOver && !this.hasNamedAwaited ? this.load.awaited() : []
    if (awaited.length === 0) return
    this.hasNamedAwaited = true
    this.options.onAwaiting?.(awaited)
  }

  private updateStage(): void {
    const { stage } = this.load
    if (stage === this.stage) return
    this.stage = stage
    this.options.onStage(stage)
  }

  /**
   * Stops waiting for peers that were not heard within the grace period, since they may stay away for a long time.
   */
  private graceIsOver(): void {
    this.options.probe?.startupGraceOver?.({ graceMs: this.options.graceMs })
    this.options.formerWrites.graceIsOver()
    this.isGraceOver = true
    this.verify()
    this.progressed()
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
}
