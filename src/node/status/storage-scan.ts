import { worldOfPartition } from '../../durable/commit/partitions.js'
import type { Quantity } from '../../state/model/rights.js'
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

/** A quantity of one item in one place. */
export interface Holding {
  /** The same object for all holdings of a storage, which come one after another. Undefined for items in transit. */
  readonly place: (Pick<ScannedStorage, 'world'> & { readonly storage: string }) | undefined
  /** The item's key, after all renames. */
  readonly item: string
  /** It can be 0 or less. Such holdings are not skipped, so that no step of the walk takes long. */
  readonly quantity: Quantity
}

/** Walks every item in the storages and in transit. A caller may spread the walk over many turns. */
export function* scanHoldings(core: NodeCore): IterableIterator<Holding> {
  for (const scan of [scanStorages(core), scanTransit(core)])
    for (const scanned of scan) {
      const { namespace, partition } = scanned
      const place = 'world' in scanned ? { storage: namespace.name, world: scanned.world } : undefined
      const { entries } = core.settlements.of(partition)
      for (const entry of namespace.entries.values()) {
        // The entry of the present name has the sum of all names.
        const quantity = entries.current(entry) === entry ? entries.total(entry) : 0
        yield { place, item: partition.table.keyOf(entry), quantity }
      }
    }
}

export function countInTransit(core: NodeCore): bigint {
  let items = 0n
  for (const { namespace } of scanTransit(core)) items += BigInt(namespace.totalItems)
  return items
}
