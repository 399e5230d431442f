import type { StrongGroup } from '../../src/consensus/group/strong-group.js'
import type { StrongKeys } from '../../src/consensus/group/strong-keys.js'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'

/** The strong keys below a node's anchors, transfers and locks: only the simulator looks at it directly. */
export function strongKeysOf(node: MeshNode): StrongKeys {
  return coreOf(node).registry.parts.store
}

/** The Raft group of its servers, which holds that store unless a backend does. */
export function strongOf(node: MeshNode): StrongGroup {
  return coreOf(node).strong
}
