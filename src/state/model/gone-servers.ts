import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import { isUpTo } from './fold.js'

/** Servers that are gone for good, as the strong store has them. All partitions of a server share it. */
export class GoneServers {
  /** Server → its last replica. They write no more, and others are taking them over. */
  readonly fenced = new Map<string, ReplicaId>()
  /** The same of those whose cells are gone everywhere. */
  readonly retired = new Map<string, ReplicaId>()
  /** Whether a write of the replica with that number may be taken in. */
  takes: (partition: string, replica: ReplicaId, to: number) => boolean = () => true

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
