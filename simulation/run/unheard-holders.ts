import type { ReplicaId } from '../../src/base/model/identity.js'
import { inspect } from '../../src/node/inspect.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { isComplete } from '../../src/state/partition/replica-state.js'

/**
 * Whether a server rightly holds its numbering because of a server outside of `group`. Its disk was put back to a copy
 * taken while its numbering was held. So it has writes of a former incarnation without a number.
 *
 * No server of the group can end this. Let z be a server outside that this server knows and cannot reach. Two histories
 * are possible. In the first one, the former incarnation numbered these writes after the copy was taken. It sent them
 * to z alone, and z went away: new numbers would count these writes twice. In the second one, it crashed before it
 * numbered them. Without numbers, writes that were acknowledged as durable are lost. Both break C1.
 *
 * The servers of the group have seen the same in both histories, and will exchange the same messages. So none of them
 * can distinguish the two. Own writes are numbered in their order (docs/internals/durability.md), so later ones wait behind these.
 *
 * In a healed mesh no server is outside of the group, so this explains nothing there.
 */
export function waitsForUnheard(node: MeshNode, group: ReadonlySet<string>): boolean {
  for (const servers of inspect(node).awaitedForNumbering().values()) {
    if (servers.some((server) => !group.has(server))) return true
  }
  return false
}

/**
 * Whether a partition is rightly incomplete because of a server outside of `group`. The last writes of a former replica
 * are unknown in the group, and the server outside may hold them. The servers of the group must still hold the same.
 */
export function lacksWhatOthersMayHold(
  node: MeshNode,
  partition: string,
  group: ReadonlySet<string>,
): boolean {
  const { awaitedForFormer, isFormer, partitions } = inspect(node)
  const found = partitions.get(partition)
  return (found?.replicas() ?? []).every((state) => {
    if (isComplete(state)) return true
    return isFormer(state.replica) && awaitedForFormer(found!, state).some((server) => !group.has(server))
  })
}

/**
 * Whether a server rightly refuses the writes of a replica up to `number`, because `group` lacks a majority of the voters. While
 * a server is being retired, members merge its writes only up to the highest report (F7), and a report is a strong write.
 */
export function waitsForReport(
  node: MeshNode,
  write: { readonly partition: string; readonly replica: ReplicaId; readonly number: number },
  group: ReadonlySet<string>,
): boolean {
  const { gone } = inspect(node).partitions.get(write.partition)!.folds
  if (!gone.isFenced(write.replica) || gone.takes(write.partition, write.replica, write.number)) return false
  const voters = node.raft.view()?.peers.filter(({ voter }) => voter) ?? []
  return voters.length > 0 && 2 * voters.filter(({ serverId }) => group.has(serverId)).length <= voters.length
}
