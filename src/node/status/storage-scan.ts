import type { Holding } from '../../desk/desk-host.js'
import { SHARED_PARTITION, worldOfPartition } from '../../durable/commit/partitions.js'
import type { Wanted } from '../../state/partition/dormant/dormant-cells.js'
import {
  type StorageTotals,
  storageContents,
  storageTotals,
  visitStorages,
} from '../../state/partition/dormant/scans.js'
import type { Partition } from '../../state/partition/partition.js'
import { type Namespace, type Transit, transitOf } from '../../state/table/namespace.js'
import type { NodeCore } from '../node-core.js'

/** What scans and searches of storages read. */
export interface ScannedNode extends Pick<NodeCore, 'config' | 'environment' | 'partition' | 'partitions'> {
  readonly settlements: Pick<NodeCore['settlements'], 'of'>
}

export interface ScannedStorage {
  readonly name: string
  readonly partition: Partition
  readonly namespace: Namespace
  readonly world: string | undefined
}

/** Lists the storages without waking any. A caller may spread the walk over many turns of the event loop. */
export function* listStorages(
  core: ScannedNode,
): IterableIterator<StorageTotals & Pick<ScannedStorage, 'world'>> {
  for (const partition of hostedPartitions(core)) {
    const world = worldOfPartition(partition.name)
    for (const { name, totalItems, totalKinds } of storageTotals(partition))
      yield { name, totalItems, totalKinds, world }
  }
}

/** Like `listStorages`, but each storage is awake for its turn. Dormant ones that are not `wanted` are left out. */
export function* scanStorages(
  core: ScannedNode,
  wanted?: Wanted,
  onDamaged?: () => void,
): IterableIterator<ScannedStorage> {
  for (const partition of hostedPartitions(core)) {
    const world = worldOfPartition(partition.name)
    for (const namespace of visitStorages(partition, wanted, onDamaged))
      if (namespace.entries.size > 0) yield { name: namespace.name, partition, namespace, world }
  }
}

function* hostedPartitions(core: ScannedNode): IterableIterator<Partition> {
  for (const partition of [...core.partitions()]) if (partition.takes === 'everything') yield partition
}

/** Walks the namespaces of items in transit between worlds, which every server has. */
export function* scanTransit(
  core: ScannedNode,
): IterableIterator<Transit & Omit<ScannedStorage, 'name' | 'world'>> {
  const partition = core.partition(SHARED_PARTITION)!
  for (const namespace of partition.table.awakeNamespaces()) {
    const transit = namespace.totalKinds > 0 ? transitOf(namespace.name) : undefined
    if (transit) yield { ...transit, partition, namespace }
  }
}

/** Walks every item in transit, and in the storages that can be read. A caller may spread the walk over many turns. */
export function* scanHoldings(core: ScannedNode, onDamaged?: () => void): IterableIterator<Holding> {
  for (const partition of hostedPartitions(core)) {
    const world = worldOfPartition(partition.name)
    const { entries } = core.settlements.of(partition)
    for (const storage of storageContents(partition, onDamaged)) {
      const place = { storage: storage.name, world }
      if ('totals' in storage)
        for (const [item, quantity] of entries.underPresentKeys(storage.totals))
          yield { place, item, quantity }
      else yield* awakeHoldings(core, { partition, namespace: storage }, place)
    }
  }
  for (const transit of scanTransit(core)) yield* awakeHoldings(core, transit, undefined)
}

function* awakeHoldings(
  core: ScannedNode,
  { namespace, partition }: Pick<ScannedStorage, 'namespace' | 'partition'>,
  place: Holding['place'],
): IterableIterator<Holding> {
  const { entries } = core.settlements.of(partition)
  // The storage must not fall asleep between two turns, which would free the rows that are still to be read.
  namespace.keepers += 1
  try {
    for (const entry of namespace.entries.values()) {
      // The entry of the present name has the sum of all names.
      const quantity = entries.current(entry) === entry ? entries.total(entry) : 0
      yield { place, item: partition.table.keyOf(entry), quantity }
    }
  } finally {
    namespace.keepers -= 1
  }
}

export function countInTransit(core: ScannedNode): bigint {
  let items = 0n
  for (const { namespace } of scanTransit(core)) items += BigInt(namespace.totalItems)
  return items
}
