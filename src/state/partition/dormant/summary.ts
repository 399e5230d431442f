import { CellKind, type CounterValue, type PassName } from '../../model/cell.js'
import { isSamePass, withPassed } from '../../model/passed-items.js'
import { addQuantities } from '../../model/quantity.js'
import { counterContribution, type Quantity } from '../../model/rights.js'
import type { Summary } from '../../packed/pack.js'
import { type Dictionary, type PackedCells, SPELLED_OUT } from '../../packed/packed-cells.js'
import { hasPassed } from '../../table/counter-cells.js'
import { itemKeyOf } from '../../table/grant-pages.js'
import type { ReplicaState } from '../replica-state.js'

/** Set among the receivers if a used-up item still has grants or passes, which garbage collection must zero. */
export const IS_ZEROING = 1 << 30

/** Replicas share 30 bits. In a larger mesh, a search therefore also wakes some storages that it does not need. */
export function bitOf(number: number): number {
  return 1 << (number % 30)
}

interface SummedCell {
  readonly writer: number
  readonly state: ReturnType<StateOf>
  readonly number: number
  readonly value: CounterValue
  /** False for a page of grants. */
  readonly isMain: boolean
}

type StateOf = (writer: number) => Pick<ReplicaState, 'coveredBy'>

/** Spares `itemTotals` its grouping. Returns undefined if a fold or a pass makes one cell depend on another. */
export function plainItemTotals(cells: PackedCells, stateOf: StateOf): Map<string, Quantity> | undefined {
  const totals = new Map<string, Quantity>()
  while (cells.next()) {
    const value = cells.value()
    if (value.passed !== undefined || stateOf(cells.writer).coveredBy.length > 0) return undefined
    const item = cells.itemKey()
    totals.set(item, addQuantities(totals.get(item) ?? 0, counterContribution(value)))
  }
  return totals
}

export function itemTotals(cells: PackedCells, stateOf: StateOf): Map<string, Quantity> {
  const totals = new Map<string, Quantity>()
  for (const [item, ofItem] of groupByItem(cells, stateOf)) totals.set(item, totalOf(ofItem))
  return totals
}

export function summarize(cells: PackedCells, stateOf: StateOf, receiverNames: Dictionary): Summary {
  return plainSummary(cells, stateOf) ?? fullSummary(cells.rewound(), stateOf, receiverNames)
}

/** Packing spends much of its time here. Returns undefined if a cell names a replica, is folded, or spells its key out. */
function plainSummary(cells: PackedCells, stateOf: StateOf): Summary | undefined {
  const totals = new Map<number, Quantity>()
  let writers = 0
  while (cells.next()) {
    const { hasLists, keyNumber, writer } = cells
    if (hasLists || keyNumber === SPELLED_OUT || stateOf(writer).coveredBy.length > 0) return undefined
    writers |= bitOf(writer)
    totals.set(keyNumber, addQuantities(totals.get(keyNumber) ?? 0, counterContribution(cells.value())))
  }
  let totalItems: Quantity = 0
  let totalKinds = 0
  for (const total of totals.values()) {
    if (total <= 0) continue
    totalItems = addQuantities(totalItems, total)
    totalKinds += 1
  }
  return { totalItems, totalKinds, writers, receivers: 0 }
}

function fullSummary(cells: PackedCells, stateOf: StateOf, receiverNames: Dictionary): Summary {
  let totalItems: Quantity = 0
  let totalKinds = 0
  let writers = 0
  let receivers = 0
  for (const ofItem of groupByItem(cells, stateOf).values()) {
    const total = totalOf(ofItem)
    let hasGrants = false
    for (const { value, writer } of ofItem) {
      writers |= bitOf(writer)
      for (const [receiver, amount] of value.granted) {
        receivers |= bitOf(receiverNames.numberOf(receiver))
        hasGrants ||= amount > 0
      }
      if (!hasPassed(value)) continue
      receivers |= IS_ZEROING
      for (const { receiver } of value.passed ?? []) receivers |= bitOf(receiverNames.numberOf(receiver))
    }
    if (total === 0 && hasGrants) receivers |= IS_ZEROING
    if (total <= 0) continue
    totalItems = addQuantities(totalItems, total)
    totalKinds += 1
  }
  return { totalItems, totalKinds, writers, receivers }
}

function groupByItem(cells: PackedCells, stateOf: StateOf): Map<string, SummedCell[]> {
  const byItem = new Map<string, SummedCell[]>()
  while (cells.next()) {
    const { number, writer } = cells
    const key = cells.key()
    const item = itemKeyOf({ kind: CellKind.counter, key })
    const cell = { writer, state: stateOf(writer), number, value: cells.value(), isMain: item === key }
    if (!byItem.get(item)?.push(cell)) byItem.set(item, [cell])
  }
  return byItem
}

function totalOf(ofItem: readonly SummedCell[]): Quantity {
  let total: Quantity = 0
  for (const cell of ofItem)
    if (!isFolded(cell, ofItem)) total = addQuantities(total, counterContribution(valueInFull(cell, ofItem)))
  return total
}

/** Like `FoldIndex.valueInFull`, it counts the items that were passed and not yet taken. */
function valueInFull({ value }: SummedCell, ofItem: readonly SummedCell[]): CounterValue {
  if (value.passed === undefined) return value
  const hasTaken = (other: SummedCell, items: PassName) =>
    other.value.taken?.some((name) => isSamePass(name, items)) && !isFolded(other, ofItem)
  return withPassed(value, (items) => !ofItem.some((other) => hasTaken(other, items)))
}

/** The opposite of `FoldIndex.counts`, for cells that have no rows. */
function isFolded({ state }: SummedCell, ofItem: readonly SummedCell[]): boolean {
  return (
    state.coveredBy.length > 0 &&
    state.coveredBy.some(({ above, by }) =>
      ofItem.some((other) => other.isMain && other.state === by && other.number > above),
    )
  )
}
