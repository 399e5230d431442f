import { SHARED_PARTITION } from '../../src/durable/commit/partitions.js'
import { inspect } from '../../src/node/inspect.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { transitOf } from '../../src/state/table/namespace.js'

/** Items on their way to storages of worlds, as a server sees it: all of them, or those that one transfer has sent. */
export function inTransit(node: MeshNode, transferId?: string): Map<string, bigint> {
  const { table } = inspect(node).partitions.get(SHARED_PARTITION)!
  const found = new Map<string, bigint>()
  for (const { entries, name } of table.awakeNamespaces()) {
    const transit = transitOf(name)
    if (!transit || (transferId !== undefined && transit.origin?.transferId !== transferId)) continue
    for (const [item, entry] of entries) found.set(item, (found.get(item) ?? 0n) + BigInt(table.total(entry)))
  }
  return found
}
