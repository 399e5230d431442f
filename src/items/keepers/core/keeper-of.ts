import { type ReplicaId, serverOfReplica } from '../../../base/model/identity.js'
import { byRendezvous } from '../../../mesh/overlay/core/link-plan.js'

/**
 * Chooses a storage's keeper by rendezvous hashing. The order of two keepers depends only on their names and on the
 * storage. A keeper that counts itself therefore passes rights only up that order, and they cannot come back to it,
 * whichever keepers the others can reach.
 */
export function keeperOf(storage: string, keepers: readonly ReplicaId[]): ReplicaId | undefined {
  if (keepers.length <= 1) return keepers[0]
  const servers = keepers.map(serverOfReplica)
  return keepers[servers.indexOf(byRendezvous(storage, servers.toSorted())[0]!)]
}
