import {
  incarnationOfReplica,
  type ReplicaId,
  replicaId,
  serverOfReplica,
} from '../../base/model/identity.js'
import type { Environment } from '../../base/ports/environment.js'
import { uuidV7, uuidV7Ms } from '../../base/util/uuid.js'
import type { Partition } from '../../state/partition/partition.js'

/** Later than `after`, and than every incarnation of this server in the partitions, whatever the clock says. */
export function freshReplica(
  serverId: string,
  environment: Pick<Environment, 'clock' | 'random'>,
  partitions: Iterable<Partition>,
  after: ReplicaId | undefined,
): ReplicaId {
  let afterMs = after === undefined ? 0 : uuidV7Ms(incarnationOfReplica(after)) + 1
  for (const partition of partitions) {
    for (const { replica } of partition.replicas()) {
      if (serverOfReplica(replica) === serverId)
        afterMs = Math.max(afterMs, uuidV7Ms(incarnationOfReplica(replica)) + 1)
    }
  }
  return replicaId(serverId, uuidV7(environment, afterMs).replaceAll('-', ''))
}
