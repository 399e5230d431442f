import { DEFAULT_NAMESPACE } from '../../src/base/model/items/item-id.js'
import { RenamedIds } from '../../src/base/model/items/item-names.js'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'

/** Returns all keys under which a server counts an item, given any one of them. */
export function namesOf(node: MeshNode, item: string): readonly string[] {
  // The public API refuses this before the first load.
  const { renames } = coreOf(node).registry
  const names = new RenamedIds()
  names.replace(renames.list(), renames.mergesUpperCase ? DEFAULT_NAMESPACE : undefined)
  const present = names.current(item)
  return [present, ...names.former(present)]
}
