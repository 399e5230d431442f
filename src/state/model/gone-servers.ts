import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { Delta } from './cell.js'
import { isUpTo } from './fold.js'

/**
 * The servers that are gone for good, according to the strong keys. All partitions of a server share one instance.
 */
export class GoneServers {
  /**
   * Maps each server that is being reclaimed to its last replica, which may no longer write. It is removed when the
   * reclaim is over.
   */
  readonly fenced = new Map<string, ReplicaId>()
  /** Maps each server whose reclaim is complete to its last replica. These rows stay for ever. */
  readonly retired = new Map<string, ReplicaId>()
  /** Whether a replica's writes up to sequence number `to` may be merged. */
  takes: (partition: string, replica: ReplicaId, to: number) => boolean = () => true
  /** The last sequence number of a replica that will ever be merged, which is infinite until a retirement has fixed it. */
  finalNumber: (partition: string, replica: ReplicaId) => number = () => Number.POSITIVE_INFINITY
  /** Whether a delta has to wait until this server has made sure that a retirement has not ended. */
  holdsBack: (delta: Delta) => boolean = () => false

  isFenced(replica: ReplicaId): boolean {
    return isIn(this.fenced, replica)
  }

  isRetired(replica: ReplicaId): boolean {
    return isIn(this.retired, replica)
  }

  has(replica: ReplicaId): boolean {
    return this.isFenced(replica) || this.isRetired(replica)
  }
}

function isIn(servers: ReadonlyMap<string, ReplicaId>, replica: ReplicaId): boolean {
  if (servers.size === 0) return false
  const last = servers.get(serverOfReplica(replica))
  return last !== undefined && isUpTo(replica, last)
}
