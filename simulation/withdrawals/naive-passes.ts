import type { CounterValue } from '../../src/state/model/cell.js'
import type { CellRow } from '../../src/state/model/rows.js'
import type { Partition } from '../../src/state/partition/partition.js'
import { isIncluded } from './naive-folds.js'

/**
 * What a counter cell says, with the items that it has passed to other replicas. They count as granted until a cell says
 * that it took them.
 */
export function naiveValue(partition: Partition, cell: CellRow): CounterValue {
  const { table } = partition
  const value = table.counterValue(cell)
  if (value.passed === undefined) return value
  const taken = new Set<string>()
  for (const other of table.cellsOf(table.entryOf(cell))) {
    if (isIncluded(partition, other)) continue
    for (const { giver, number } of table.counterValue(other).taken ?? []) taken.add(`${giver} ${number}`)
  }
  const left = value.passed.filter(({ giver, number }) => !taken.has(`${giver} ${number}`))
  return {
    ...value,
    deposited: left.reduce((sum, { amount }) => sum + BigInt(amount), BigInt(value.deposited)),
    granted: [...value.granted, ...left.map(({ amount, receiver }) => [receiver, amount] as const)],
  }
}
