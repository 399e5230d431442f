import { incarnationOfReplica, type ReplicaId, serverOfReplica } from '../../../base/model/identity.js'
import type { Partition } from '../../../state/partition/partition.js'
import type { ReplicaState } from '../../../state/partition/replica-state.js'
import { firstTimeMs } from '../../../state/partition/writer-clocks.js'

/**
 * Finds the replicas whose running time must advance for cells to expire. Only a server's last replica is listed,
 * because its time also counts for the earlier ones, so one clock cell serves a server however often it has
 * restarted.
 */
export class AwaitedTimes {
  /**
   * For each such replica, the running time left until its server's first cell expires. It lasts for one pass over the
   * cells.
   */
  readonly leftMs = new Map<ReplicaState, number>()
  /**
   * The replicas whose cells were stamped in wall time by an older version, with the running time to start them at. It
   * lasts for one pass over the cells.
   */
  readonly unknown = new Map<ReplicaState, number>()
  /** At most one row for each server, for one pass over the cells. */
  private readonly last = new Map<string, ReplicaState>()

  /** `waiting`: replicas with cells that expire, and when the first of them does. */
  constructor(partition: Partition, waiting: ReadonlyMap<ReplicaState, number>) {
    for (const state of partition.replicas()) this.see(state)
    // This server writes as this replica, whatever later ones other servers may know.
    const own = partition.ownReplica
    this.last.set(serverOfReplica(own.replica), own)
    for (const [state, earliestMs] of waiting) {
      // A replica may have been dropped before or during the sweep, and its cells then go without expiring.
      if (partition.replica(state.replica) !== state) continue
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
