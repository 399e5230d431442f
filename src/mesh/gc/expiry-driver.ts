import type { ReplicaId } from '../../base/model/identity.js'
import type { Scheduler, Timer } from '../../base/ports/environment.js'
import type { Probe } from '../../base/ports/probe.js'
import type { RunningTime } from '../../durable/commit/running-time.js'
import { ExpirySweep } from '../../state/gc/expiry.js'
import { CellKind } from '../../state/model/cell.js'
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
  /** How fast this server counts the running time of another replica: 0 when that is not its affair. */
  readonly paceOf: (replica: ReplicaId, partition: Partition) => number
  /** Own writes get numbers, and the journal takes them. */
  readonly canWrite: () => boolean
  /** Forgets what has expired among own writes that wait for a number: one look a step. */
  readonly forgetUnnumbered: (partition: Partition, nowMs: number) => Iterator<undefined>
  /** Sees to the flush of what was written. */
  readonly flush: (partition: Partition) => void
}

/** Between two passes over the cells: a sixteenth of the shortest retention, within these bounds. */
const MIN_PASS_MS = 100
const MAX_PASS_MS = 60_000
const PASSES_PER_RETENTION = 16
/** The running time of a server is written at least this often while anything waits for it: a crash takes no more. */
const MAX_UNTOLD_MS = 10 * 60_000
/** Cells that are looked at in one turn of the event loop: a fraction of a millisecond. */
const CELLS_PER_TURN = 2_000

/**
 * Forgets what has been kept for long enough: operation ids, events, outcomes of withdrawals. This server says how far its
 * running time has come, in a clock cell, and everybody drops its cells by that (invariant K1, state/partition/writer-clocks.ts). For servers that
 * are gone it may fall to this one to go on counting.
 */
export class ExpiryDriver {
  private readonly witnessed = new WeakMap<Partition, WitnessedTimes>()
  /** Running time at which this server began to write as a replica. */
  private readonly began = new WeakMap<ReplicaState, number>()
  private readonly passMs: number
  private timer: Timer | undefined
  private stopped = false

  constructor(private readonly options: ExpiryDriverOptions) {
    const passMs = options.shortestRetentionMs / PASSES_PER_RETENTION
    this.passMs = Math.min(MAX_PASS_MS, Math.max(MIN_PASS_MS, passMs))
  }

  start(): void {
    for (const partition of this.options.partitions.values()) this.noteBeginning(partition)
    this.timer = this.options.scheduler.after(this.passMs, () => {
      if (!this.stopped) this.sweep([...this.options.partitions.values()])
    })
  }

  stop(): void {
    this.stopped = true
    this.timer?.cancel()
  }

  private noteBeginning({ clocks, ownReplica }: Partition): void {
    if (this.began.has(ownReplica)) return
    this.began.set(ownReplica, clocks.beganMs(ownReplica.replica) ?? this.options.runningTime.nowMs())
  }

  /** One partition after the other; then the next pass waits for its time. */
  private sweep([partition, ...others]: readonly Partition[]): void {
    if (!partition) {
      this.start()
      return
    }
    const { meshTime, scheduler, stateRetentionMs } = this.options
    const sweep = new ExpirySweep(partition, meshTime.nowMs() - stateRetentionMs)
    const unnumbered = this.options.forgetUnnumbered(partition, this.options.runningTime.nowMs())
    const work = () => {
      if (this.stopped) return
      if (sweep.work(CELLS_PER_TURN) || hasMore(unnumbered, CELLS_PER_TURN)) {
        scheduler.soon(work)
        return
      }
      if (this.options.canWrite()) this.reportTimes(partition, sweep.waiting)
      this.sweep(others)
    }
    work()
  }

  /** Says how far running times have come, where cells wait for it. */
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
      // The first time comes at once: others could not go on from where it began.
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
   * A running time is written when a cell may go. It is also written now and then before, since a restart goes on from
   * the written time. At first that is often, so that servers with short lives make progress as well.
   */
  private isDue({ timeMs, pace }: WitnessedTime, reportedMs: number, leftMs: number): boolean {
    const passedMs = Math.floor(timeMs) - reportedMs
    if (passedMs >= leftMs) return true
    const untoldMs = Math.max(this.passMs, this.options.runningTime.sinceStartMs() / 3)
    return passedMs >= pace * Math.min(MAX_UNTOLD_MS, untoldMs)
  }
}

function hasMore(steps: Iterator<undefined>, limit: number): boolean {
  for (let left = limit; left > 0; left--) if (steps.next().done) return false
  return true
}
