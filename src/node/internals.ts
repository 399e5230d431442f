import type { MeshNode } from './mesh-node.js'
import type { NodeCore } from './node-core.js'

const cores = new WeakMap<MeshNode, NodeCore>()

/** @internal Called once by each node. */
export function registerCore(node: MeshNode, core: NodeCore): void {
  cores.set(node, core)
}

/**
 * Returns a node's private core, for the simulator, the demo and tests. The package does not export this function.
 */
export function coreOf(node: MeshNode): NodeCore {
  return cores.get(node)!
}

/** Simulates a partition by closing and refusing links to these servers. Calling it with an empty list heals it. */
export function cutLinks(node: MeshNode, serverIds: Iterable<string>): void {
  coreOf(node).links.setCut(new Set(serverIds))
}
