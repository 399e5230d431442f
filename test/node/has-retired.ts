import type { MeshNode } from '../../src/index.js'

/** Whether the retirement has ended on this node. `status().retiring` alone is also empty before the node has heard of it. */
export function hasRetired(node: MeshNode, server: string): boolean {
  return (
    node.status().retiring.length === 0 && !node.members.list().some(({ serverId }) => serverId === server)
  )
}
