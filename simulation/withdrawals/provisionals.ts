import { ifReadable } from '../../src/base/codec/readable.js'
import { worldOfPartition } from '../../src/durable/commit/partitions.js'
import { inspect } from '../../src/node/inspect.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { CellKind, type CounterValue } from '../../src/state/model/cell.js'
import type { EntryRow } from '../../src/state/model/rows.js'
import type { Generation } from '../../src/state/partition/own-writes.js'
import type { Partition } from '../../src/state/partition/partition.js'
import { type ProvisionalWithdrawal, readProvisional } from '../../src/state/partition/provisional.js'
import { isIncluded, naiveFolds } from './naive-folds.js'
import { naiveValue } from './naive-passes.js'

/** The partitions of a node, looked at from outside. */
export function partitionsOf(node: MeshNode): Iterable<Partition> {
  return inspect(node).partitions.values()
}

/** Every provisional withdrawal that a node knows of, from all servers and with any outcome. */
export function* provisionalsOf(
  node: MeshNode,
): IterableIterator<{ world: string | undefined; withdrawal: ProvisionalWithdrawal }> {
  for (const partition of partitionsOf(node)) {
    const world = worldOfPartition(partition.name)
    for (const namespace of partition.table.awakeNamespaces()) {
      if (namespace.kind !== CellKind.provisional) continue
      for (const entry of namespace.entries.values()) {
        const withdrawal = ifReadable(() => readProvisional(partition, entry))?.withdrawal
        if (withdrawal) yield { world, withdrawal }
      }
    }
  }
}

/**
 * Where the items of one kind in one storage went, summed naively over the cells and the own writes that have no
 * number yet. Rights move for reserves at any time: those that are on their way to the journal belong to nobody.
 */
export interface Sums {
  readonly world: string | undefined
  readonly storage: string
  readonly item: string
  readonly deposited: bigint
  readonly withdrawn: bigint
  readonly compensated: bigint
  /** Held by anyone, or on their way from this server to another one. */
  readonly rightsSum: bigint
  readonly quantity: bigint
}

export function sumsOf(
  node: MeshNode,
  /** Selects entries by their position in the tables. Default: all. */
  isWanted: (position: number) => boolean = () => true,
): Sums[] {
  const sums: Sums[] = []
  const { partitions, unnumberedGenerations } = inspect(node)
  let position = 0
  for (const partition of partitions.values()) {
    // Transfers in a ring never rest: quantities include what they have moved and no journal holds yet.
    const underWay = [...partition.generationsUnderWay(), ...unnumberedGenerations(partition)].flat()
    const folds = naiveFolds(partition)
    for (const { kind, name: storage, entries } of partition.table.awakeNamespaces()) {
      if (kind !== CellKind.counter) continue
      for (const entry of entries.values())
        if (isWanted(position++)) sums.push(sumsOfEntry(partition, storage, entry, underWay, folds))
    }
  }
  return sums
}

function sumsOfEntry(
  partition: Partition,
  storage: string,
  entry: EntryRow,
  underWay: readonly Generation[number][],
  folds: ReturnType<typeof naiveFolds>,
): Sums {
  const { own, table } = partition
  let deposited = 0n
  let withdrawn = 0n
  let compensated = 0n
  const add = (value: Pick<CounterValue, 'deposited' | 'withdrawn' | 'compensated'>) => {
    deposited += BigInt(value.deposited)
    if (value.withdrawn !== 0) withdrawn += BigInt(value.withdrawn)
    if (value.compensated !== 0) compensated += BigInt(value.compensated)
  }
  for (const cell of table.cellsOf(entry))
    if (!isIncluded(partition, cell, folds)) add(naiveValue(partition, cell))
  for (const change of underWay) if (change.entry === entry) add(change)
  let rightsSum = BigInt(own.grantsUnderWay(entry))
  for (const held of partition.rightsOf(entry).values()) rightsSum += BigInt(held)
  return {
    world: worldOfPartition(partition.name),
    storage,
    item: table.keyOf(entry),
    deposited,
    withdrawn,
    compensated,
    rightsSum,
    quantity: BigInt(table.total(entry)),
  }
}
