import type { ReplicaId } from '../../../base/model/identity.js'
import type { Partition } from '../../../state/partition/partition.js'
import type { ReplicaState } from '../../../state/partition/replica-state.js'

export interface WitnessedTime {
  readonly timeMs: number
  /** The fraction of this server's elapsed time that is added to the replica's clock. */
  readonly pace: number
}

/**
 * Keeps the clocks of replicas that no longer write running, by adding this server's running time to their last
 * published reading. That time has really passed, so no cell expires too soon.
 */
export class WitnessedTimes {
  /** One for each replica that writes no more, until nothing of it is left to expire. */
  private times = new Map<ReplicaState, WitnessedTime>()
  private atMs: number | undefined

  /**
   * Advances the clocks of the `awaited` replicas to this server's running time `nowMs`. `paceOf` gives each one's
   * rate, which is 0 if another server is responsible for it.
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

  /** Returns the replica's clock, or undefined if this server is not responsible for it. */
  of(state: ReplicaState): WitnessedTime | undefined {
    return this.times.get(state)
  }
}
