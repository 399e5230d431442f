import { worldOfPartition } from '../../durable/commit/partitions.js'
import type { Partition } from '../../state/partition/partition.js'
import { isStorage, type Namespace } from '../../state/table/namespace.js'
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
