import type { MeshNode } from './mesh-node.js'
import type { NodeCore } from './node-core.js'

const cores = new WeakMap<MeshNode, NodeCore>()

/** @internal Called once by each node. */
export function registerCore(node: MeshNode, core: NodeCore): void {
  cores.set(node, core)
}

/**
 * Returns a node's private core, for the simulator, benchmarks and tests. The rest of the product gets one of the narrow
 * interfaces in `access/` instead, which the layout test enforces.
 */
export function coreOf(node: MeshNode): NodeCore {
  return cores.get(node)!
}

/** Simulates a partition by closing and refusing links to these servers. Calling it with an empty list heals it. */
export function cutLinks(node: MeshNode, serverIds: Iterable<string>): void {
  coreOf(node).links.setCut(new Set(serverIds))
}
