import { OVERLOADED_SHARE } from '../health/large-meshes.js'
import { coreOf } from '../internals.js'
import type { MeshNode } from '../mesh-node.js'
import type { NodeCore } from '../node-core.js'

/**
 * Whether arrived messages have lately waited for so much of the time that `doctor` would warn of a hub. It is false for the
 * node of another build, as in a chaos run with `--previous`.
 */
export function isOverloaded(node: MeshNode): boolean {
  const core: NodeCore | undefined = coreOf(node)
  return core !== undefined && core.links.turns.backlogShare >= OVERLOADED_SHARE
}
