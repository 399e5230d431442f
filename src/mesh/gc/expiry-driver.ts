import type { ReplicaId } from '../../base/model/identity.js'
import type { Scheduler } from '../../base/ports/environment.js'
import type { Probe } from '../../base/ports/probe.js'
import { TimerScope } from '../../base/util/timer-scope.js'
import type { RunningTime } from '../../durable/commit/running-time.js'
import { ExpirySweep } from '../../state/gc/expiry.js'
import { CellKind } from '../../state/model/cell.js'
import type { MayForget } from '../../state/operations/applications.js'
import type { Partition } from '../../state/partition/partition.js'
import type { ReplicaState } from '../../state/partition/replica-state.js'
import { clockToValue, witnessedToValue } from '../../state/partition/writer-clocks.js'
import type { MeshTime } from '../gossip/core/mesh-time.js'
import { AwaitedTimes } from './core/awaited-times.js'
import { type WitnessedTime, WitnessedTimes } from './core/witnessed-times.js'

export interface ExpiryDriverOptions {
  readonly partitions: ReadonlyMap<string, Partition>
  readonly scheduler: Scheduler
  readonly meshTime: MeshTime
  readonly runningTime: RunningTime
  readonly probe?: Probe | undefined
  /** The shortest time for which anything is kept. */
  readonly shortestRetentionMs: number
  /** How long shared state that has expired stays, for servers that are cut off. */
  readonly stateRetentionMs: number
  /**
   * The rate at which this server advances another replica's running time, or 0 if it is not responsible for that.
   */
  readonly paceOf: (replica: ReplicaId, partition: Partition) => number
  /** Whether local writes are being numbered and journalled. */
  readonly canWrite: () => boolean
  readonly mayForget: MayForget
  /** Drops expired unnumbered writes, yielding once per change examined. */
  readonly forgetUnnumbered: (partition: Partition, nowMs: number) => Iterator<undefined>
  /** Schedules a flush of the partition's writes. */
  readonly flush: (partition: Partition) => void
}

/** Between two passes over the cells: a sixteenth of the shortest retention, within these bounds. */
const MIN_PASS_MS = 100
const MAX_PASS_MS = 60_000
const PASSES_PER_RETENTION = 16
/** While cells wait to expire, the running time is written at least this often, which bounds what a crash loses. */
const CLOCK_WRITE_INTERVAL_MS = 10 * 60_000
/** Cells that are looked at in one turn of the event loop: a fraction of a millisecond. */
const CELLS_PER_TURN = 2_000

/**
 * Expires operation ids, events and withdrawal outcomes. This server publishes its running time in a clock cell, by
 * which every server drops its expired cells (invariant K1, state/partition/writer-clocks.ts). It may also be
 * responsible for advancing the clocks of servers that are gone.
 */
export class ExpiryDriver {
  /** The running times that this server counts on in each partition. */
  private readonly witnessed = new WeakMap<Partition, WitnessedTimes>()
  /** Running time at which this server began to write as a replica. */
  private readonly began = new WeakMap<ReplicaState, number>()
  private readonly passMs: number
  private readonly timers: TimerScope

  constructor(private readonly options: ExpiryDriverOptions) {
    this.timers = new TimerScope(options.scheduler)
    const passMs = options.shortestRetentionMs / PASSES_PER_RETENTION
    this.passMs = Math.min(MAX_PASS_MS, Math.max(MIN_PASS_MS, passMs))
  }

  start(): void {
    for (const partition of this.options.partitions.values()) this.noteBeginning(partition)
    this.timers.after(this.passMs, () => this.sweep([...this.options.partitions.values()]))
  }

  stop(): void {
    this.timers.stop()
  }

  private noteBeginning({ clocks, ownReplica }: Partition): void {
    if (this.began.has(ownReplica)) return
    this.began.set(ownReplica, clocks.beganMs(ownReplica.replica) ?? this.options.runningTime.nowMs())
  }

  /** Sweeps the partitions one after another, and then schedules the next pass. */
  private sweep([partition, ...others]: readonly Partition[]): void {
    if (!partition) {
      this.start()
      return
    }
    const { mayForget, meshTime, scheduler, stateRetentionMs } = this.options
    const sweep = new ExpirySweep(partition, meshTime.nowMs() - stateRetentionMs, mayForget)
    const unnumbered = this.options.forgetUnnumbered(partition, this.options.runningTime.nowMs())
    const work = () => {
      if (this.timers.isStopped) return
      if (sweep.work(CELLS_PER_TURN) || hasMore(unnumbered, CELLS_PER_TURN)) {
        scheduler.soon(work)
        return
      }
      if (this.options.canWrite()) this.reportTimes(partition, sweep.waiting)
      this.sweep(others)
    }
    work()
  }

  /** Publishes the running times for which cells are waiting. */
  private reportTimes(partition: Partition, waiting: ReadonlyMap<ReplicaState, number>): void {
    const { clocks, own, ownReplica } = partition
    const awaited = new AwaitedTimes(partition, waiting)
    const nowMs = this.options.runningTime.nowMs()
    this.noteBeginning(partition)
    const paceOf = (replica: ReplicaId) => this.options.paceOf(replica, partition)
    for (const [state, timeMs] of awaited.unknown) {
      if (paceOf(state.replica) > 0) this.write(partition, state, timeMs)
    }
    const times = this.witnessed.get(partition) ?? new WitnessedTimes()
    this.witnessed.set(partition, times)
    times.advance(partition, awaited.leftMs.keys(), nowMs, paceOf)
    for (const [state, leftMs] of awaited.leftMs) {
      const isOwn = state === ownReplica
      const time = isOwn ? { timeMs: nowMs, pace: 1 } : times.of(state)
      const reportedMs = clocks.timeOf(state.replica, state.known)
      // Write the first reading immediately, because other servers need a starting point to continue the clock.
      const isFirst = isOwn && clocks.beganMs(state.replica) === undefined
      if (time && (isFirst || this.isDue(time, reportedMs, leftMs)))
        this.write(partition, state, Math.floor(time.timeMs))
    }
    if (!own.isEmpty) this.options.flush(partition)
  }

  private write(partition: Partition, state: ReplicaState, timeMs: number): void {
    const { own, ownReplica, table } = partition
    const isOwn = state === ownReplica
    const value = isOwn ? clockToValue(timeMs, this.began.get(state)!) : witnessedToValue(timeMs, state.known)
    own.setObject(table.entry(table.namespace(CellKind.clock, ''), state.replica), value)
    this.options.probe?.runningTimeWritten?.({ partition: partition.name, replica: state.replica, timeMs })
  }

  /**
   * Whether to write a running time: when a cell can expire, and periodically before that, because a restart resumes
   * from the written time. The period is short at first, so that short-lived servers also make progress.
   */
  private isDue({ timeMs, pace }: WitnessedTime, reportedMs: number, leftMs: number): boolean {
    const passedMs = Math.floor(timeMs) - reportedMs
    if (passedMs >= leftMs) return true
    const untoldMs = Math.max(this.passMs, this.options.runningTime.sinceStartMs() / 3)
    return passedMs >= pace * Math.min(CLOCK_WRITE_INTERVAL_MS, untoldMs)
  }
}

function hasMore(steps: Iterator<undefined>, limit: number): boolean {
  for (let left = limit; left > 0; left--) if (steps.next().done) return false
  return true
}
