import { CellKind } from '../../src/state/model/cell.js'
import type { Partition } from '../../src/state/partition/partition.js'
import { isIncluded, naiveHolder } from './naive-folds.js'
import { naiveValue } from './naive-passes.js'

/** The rights of all replicas to a kind of item, counted from the cells. Own writes under way are included. */
export function naiveRights(partition: Partition, storage: string, item: string): Map<string, bigint> {
  const { table, own } = partition
  const rights = new Map<string, bigint>()
  const add = (holder: string, amount: bigint) => rights.set(holder, (rights.get(holder) ?? 0n) + amount)
  const entry = table.findNamespace(CellKind.counter, storage)?.entries.get(item)
  if (entry === undefined) return rights
  const self = partition.ownReplica.replica
  for (const cell of table.cellsOf(entry)) {
    const replica = partition.replicaAt(table.replicaOf(cell))
    if (isIncluded(partition, cell)) continue
    const { deposited, withdrawn, compensated, granted } = naiveValue(partition, cell)
    add(replica, BigInt(deposited) - BigInt(withdrawn) + BigInt(compensated))
    for (const [named, amount] of granted) {
      const receiver = naiveHolder(partition, entry, named)
      if (receiver === replica) continue
      add(replica, -BigInt(amount))
      add(receiver, BigInt(amount))
    }
  }
  // Own writes under way count here at once; grants among them have reached nobody.
  const underWay = BigInt(own.rights(entry)) - (rights.get(self) ?? 0n)
  for (const { replica } of partition.replicas()) {
    const grant = BigInt(own.grantedTotal(entry, replica)) - BigInt(table.ownGrantTo(entry, replica))
    if (replica === self || grant === 0n) continue
    add(replica, grant)
  }
  add(self, underWay)
  for (const [holder, amount] of own.withheld.addTo(new Map(), entry)) add(holder, BigInt(amount))
  return rights
}

/**
 * What a replica has granted to another one in all, as its cells say here. Items that it has passed since its write
 * `known` count as granted.
 */
export function naiveGrant(
  partition: Partition,
  { item, storage }: { readonly storage: string; readonly item: string },
  from: string,
  to: string,
  known: number,
): bigint {
  const { table } = partition
  const entry = table.findNamespace(CellKind.counter, storage)?.entries.get(item)
  let sum = 0n
  for (const cell of entry === undefined ? [] : table.cellsOf(entry)) {
    if (partition.replicaAt(table.replicaOf(cell)) !== from) continue
    const { granted, passed = [] } = table.counterValue(cell)
    for (const [receiver, amount] of granted) if (receiver === to) sum += BigInt(amount)
    for (const { amount, giver, number, receiver } of passed)
      if (giver === from && receiver === to && number > known) sum += BigInt(amount)
  }
  return sum
}
