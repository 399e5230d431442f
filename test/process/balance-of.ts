import type { MeshNode } from '../../src/index.js'

/**
 * The quantity of an item and the sum of its rights, which unlike `Storage.quantity` may be negative. The node frees an item
 * once it is used up, so one without an entry has none.
 */
export async function balanceOf(node: MeshNode, item: string): Promise<{ quantity: number; rights: number }> {
  for await (const entry of node.audit.items())
    if (entry.item === item) return { quantity: Number(entry.quantity), rights: Number(entry.rightsSum) }
  return { quantity: 0, rights: 0 }
}
