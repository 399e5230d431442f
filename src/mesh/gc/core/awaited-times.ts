import { incarnationOfReplica, type ReplicaId, serverOfReplica } from '../../../base/model/identity.js'
import type { Partition } from '../../../state/partition/partition.js'
import type { ReplicaState } from '../../../state/partition/replica-state.js'
import { firstTimeMs } from '../../../state/partition/writer-clocks.js'

/**
 * The replicas whose running time has to go on so that cells can be forgotten. Of each server this is only the last
 * replica, since its time counts for the earlier ones as well. So one clock cell serves a server, however often it was
 * started.
 */
export class AwaitedTimes {
  /** How much of its time is missing until the first cell of its server may go. */
  readonly leftMs = new Map<ReplicaState, number>()
  /** Replicas of a version that counted in wall time, and where their running time begins. */
  readonly unknown = new Map<ReplicaState, number>()
  private readonly last = new Map<string, ReplicaState>()

  /** `waiting`: replicas with cells that expire, and when the first of them does. */
  constructor(partition: Partition, waiting: ReadonlyMap<ReplicaState, number>) {
    for (const state of partition.replicas()) this.see(state)
    // This server writes as this replica, whatever later ones other servers may know.
    const own = partition.ownReplica
    this.last.set(serverOfReplica(own.replica), own)
    for (const [state, earliestMs] of waiting) {
      const timeMs = partition.clocks.timeOf(state.replica, state.known)
      const firstMs = firstTimeMs(earliestMs)
      if (firstMs !== undefined && timeMs < firstMs && state !== own) {
        this.unknown.set(state, firstMs)
        continue
      }
      const last = this.last.get(serverOfReplica(state.replica))!
      const leftMs = Math.max(0, earliestMs - timeMs)
      this.leftMs.set(last, Math.min(leftMs, this.leftMs.get(last) ?? leftMs))
    }
  }

  private see(state: ReplicaState): void {
    const server = serverOfReplica(state.replica)
    const other = this.last.get(server)
    if (!other || isLater(state.replica, other.replica)) this.last.set(server, state)
  }
}

function isLater(left: ReplicaId, right: ReplicaId): boolean {
  return incarnationOfReplica(left) > incarnationOfReplica(right)
}
