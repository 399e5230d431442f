import { coreOf } from '../node/internals.js'
import type { MeshNode } from '../node/mesh-node.js'

/**
 * Waits until the writes made so far are in the journal. `node.flush()` also waits for a moment without any write,
 * which a busy game may never have.
 */
export async function journalled(node: MeshNode): Promise<void> {
  const core = coreOf(node)
  const { durableState } = core
  await Promise.all(durableState.openGroups().map((group) => core.reached(group, 'LOCAL', {})))
  await durableState.committer.whenLanded()
}
