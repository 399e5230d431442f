import { firstFew } from '../base/util/first-few.js'
import { adminAccess } from '../node/access/admin.js'
import type { MeshNode } from '../node/mesh-node.js'
import type { MemberStatus } from '../node/status/member-status.js'

/** The members that host each world, whether or not they are running. The worlds and their hosts are sorted by name. */
export function hostsByWorld(node: MeshNode): Map<string, MemberStatus[]> {
  const { hasDeparted } = adminAccess(node)
  const present = node.members
    .list()
    .filter(({ serverId }) => !hasDeparted(serverId))
    .sort((left, right) => (left.serverId < right.serverId ? -1 : 1))
  const names = [...new Set(present.flatMap(({ worlds }) => worlds))].sort()
  return new Map(names.map((world) => [world, present.filter(({ worlds }) => worlds.includes(world))]))
}

/** Tells an operator where the storages of a world are that this server does not host. */
export function whereToAsk(node: MeshNode, world: string): string {
  const others =
    hostsByWorld(node)
      .get(world)
      ?.filter(({ self }) => !self) ?? []
  const denial = `${node.identity.serverId} does not host the world ${world}`
  if (others.length === 0) return `${denial}, and knows no other server that does`
  const names = others.map(({ serverId, status }) => (status === 'alive' ? serverId : `${serverId} (away)`))
  return `${denial}. Its storages are on ${firstFew(names)}, so ask there`
}
