import type { ReplicaId } from '../../../base/model/identity.js'
import type { Partition } from '../../../state/partition/partition.js'
import type { ReplicaState } from '../../../state/partition/replica-state.js'

export interface WitnessedTime {
  readonly timeMs: number
  /** How much of the time that passes here counts for it. */
  readonly pace: number
}

/**
 * Running times of replicas that write no more, as this server continues them. It adds its own running time to the time
 * that was written last. What has passed here has passed for them, so no cell goes too soon.
 */
export class WitnessedTimes {
  private times = new Map<ReplicaState, WitnessedTime>()
  private atMs: number | undefined

  /**
   * `awaited`: replicas whose time is to go on. `paceOf`: how much of the time that passes here counts for each; 0 when
   * another server sees to it. `nowMs` is this server's running time.
   */
  advance(
    partition: Partition,
    awaited: Iterable<ReplicaState>,
    nowMs: number,
    paceOf: (replica: ReplicaId) => number,
  ): void {
    const passedMs = nowMs - (this.atMs ?? nowMs)
    this.atMs = nowMs
    const times = new Map<ReplicaState, WitnessedTime>()
    for (const state of awaited) {
      if (state === partition.ownReplica) continue
      const pace = paceOf(state.replica)
      if (pace === 0) continue
      const reportedMs = partition.clocks.timeOf(state.replica, state.known)
      const before = this.times.get(state)
      const countedMs = before === undefined ? 0 : before.timeMs + passedMs * pace
      times.set(state, { timeMs: Math.max(reportedMs, countedMs), pace })
    }
    this.times = times
  }

  /** Undefined when that is not this server's affair. */
  of(state: ReplicaState): WitnessedTime | undefined {
    return this.times.get(state)
  }
}
