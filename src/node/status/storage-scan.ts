import { worldOfPartition } from '../../durable/commit/partitions.js'
import type { Partition } from '../../state/partition/partition.js'
import { isStorage, type Namespace, type Transit, transitOf } from '../../state/table/namespace.js'
import type { NodeCore } from '../node-core.js'

export interface ScannedStorage {
  readonly partition: Partition
  readonly namespace: Namespace
  readonly world: string | undefined
}

/** Walks the live state without copying it, so a caller may spread the walk over many turns of the event loop. */
export function* scanStorages(core: NodeCore): IterableIterator<ScannedStorage> {
  for (const partition of [...core.partitions()]) {
    if (partition.takes !== 'everything') continue
    const world = worldOfPartition(partition.name)
    for (const namespace of partition.table.namespaces.values())
      if (isStorage(namespace) && namespace.entries.size > 0) yield { partition, namespace, world }
  }
}

/** Walks the namespaces of items in transit between worlds, which every server has. */
export function* scanTransit(core: NodeCore): IterableIterator<Transit & Omit<ScannedStorage, 'world'>> {
  const partition = core.durableState.partitions.shared
  for (const namespace of partition.table.namespaces.values()) {
    const transit = namespace.totalKinds > 0 ? transitOf(namespace.name) : undefined
    if (transit) yield { ...transit, partition, namespace }
  }
}

export function countInTransit(core: NodeCore): bigint {
  let items = 0n
  for (const { namespace } of scanTransit(core)) items += BigInt(namespace.totalItems)
  return items
}
