import type { ReplicaId } from '../../base/model/identity.js'
import { type Cell, CellKind, type CounterCell, type CounterValue, type ObjectCell } from '../model/cell.js'
import { isOfServer } from '../model/fold.js'
import { type EntryRow, NO_CELL } from '../model/rows.js'
import type { CellTable } from '../table/cell-table.js'
import { mostGrants, pageKey, splitGrants } from '../table/grant-pages.js'
import type { CellZeroing } from './cell-zeroing.js'
import type { FoldIndex } from './fold-index.js'
import { changeAsCell, changeAsValue } from './numbering.js'
import type { OwnChange } from './own-writes.js'
import { withCurrentMaker } from './provisional.js'
import { grantsToPresent, withoutRetired } from './retired-grants.js'

/** Builds the cell that results from applying a local change to the durable cell and to any cells that it folds. */
export function numberedCell(
  table: CellTable,
  folds: FoldIndex,
  zeroing: CellZeroing,
  change: OwnChange,
  number: number,
): Cell | readonly Cell[] {
  const { entry } = change
  const { kind, name: namespace } = table.namespaceOf(entry)
  if (kind === CellKind.provisional && change.object) {
    const object = withCurrentMaker(table, entry, change.object)
    return numberedObject(table, folds, object === change.object ? change : { ...change, object }, number)
  }
  if (kind !== CellKind.counter) return numberedObject(table, folds, change, number)
  const found = table.findCell(entry, folds.self!.index)
  // A cell below the watermark counts as absent, even if its row has not been removed yet.
  const row = found >= 0 && table.numberOf(found) > folds.self!.sweptTo ? found : NO_CELL
  if (row < 0 && folds.isEmpty && change.granted === undefined && !change.isTouched)
    return changeAsCell(table, change, number)
  const key = table.keyOf(entry)
  const sum = row < 0 ? changeAsValue(change) : table.counters.plus(row, change)
  const value = change.givesBack ? withoutVoidReturns(folds, change, sum) : sum
  const whole = folds.isEmpty ? value : folds.valueToWrite(entry, number, value)
  const present = withoutRetired(folds, whole)
  if (present !== whole) change.changesLists = true
  const passed = zeroing.valueToWrite(entry, number, present, change.isTouched)
  const cell: CounterCell = { kind: CellKind.counter, number, namespace, key, value: passed }
  if (passed.granted.length <= mostGrants(passed, table.pages.limits) && !change.isTouched) return cell
  return withPages(table, folds, change, cell)
}

/** A claim is void once an heir has reclaimed its replica. What is given back after that would become a grant to the heir. */
function withoutVoidReturns(
  folds: FoldIndex,
  { entry, granted }: OwnChange,
  value: CounterValue,
): CounterValue {
  const isOwn = (replica: ReplicaId) => isOfServer(replica, folds.self!.replica)
  const isVoid = (former: ReplicaId) =>
    granted?.has(former) && isOwn(former) && !isOwn(folds.holderOf(entry, former))
  return { ...value, granted: value.granted.filter(([receiver]) => !isVoid(receiver)) }
}

/** Returns the main cell followed by the grant pages that change with it. */
function withPages(
  table: CellTable,
  folds: FoldIndex,
  { entry, isTouched }: OwnChange,
  cell: CounterCell,
): Cell | readonly Cell[] {
  const pages = new Map<number, CounterValue['granted']>()
  const touched = new Set<number>()
  for (const row of table.cellsOf(entry)) {
    const page = table.pages.of(row)
    if (page === 0 || table.replicaOf(row) !== folds.self!.index) continue
    const { granted } = table.counterValue(row)
    pages.set(
      page,
      isTouched ? grantsToPresent(folds, folds.presentNames(entry, cell.number, granted)) : granted,
    )
    // Empty pages are not rewritten, so that the watermark can remove them.
    if (isTouched && granted.length > 0) touched.add(page)
  }
  const { kept, changed } = splitGrants(cell.value, table.pages.limits, pages)
  for (const page of touched) if (!changed.has(page)) changed.set(page, pages.get(page)!)
  if (changed.size === 0) return cell
  const cells: Cell[] = [{ ...cell, value: { ...cell.value, granted: kept } }]
  for (const [page, granted] of changed) {
    const value = { deposited: 0, withdrawn: 0, compensated: 0, granted }
    cells.push({ ...cell, number: cell.number + cells.length, key: pageKey(page, cell.key), value })
  }
  return cells
}

function numberedObject(table: CellTable, folds: FoldIndex, change: OwnChange, number: number): Cell {
  const fresh = changeAsCell(table, change, number) as ObjectCell
  // Keep the cell at least as long as its predecessor, or a server that misses it would show the old value for ever.
  const expires = fresh.value[0]
  const keep = expires === 0 ? 0 : keepAtLeast(table, folds, change.entry, fresh.kind)
  return expires !== 0 && (keep === 0 || keep > expires) ? { ...fresh, keepUntilMs: keep } : fresh
}

/**
 * Returns until when the entry's local and folded values must be kept: 0 means for ever, and -1 that there are none.
 */
function keepAtLeast(table: CellTable, folds: FoldIndex, entry: EntryRow, kind: number): number {
  if (kind === CellKind.operation) {
    const own = table.operationsOf(entry).find(({ replica }) => replica === folds.self!.index)
    return own ? (own.cell.keepUntilMs ?? own.cell.value[0]) : -1
  }
  let keep = -1
  for (const row of table.cellsOf(entry)) {
    // Former replicas count another running time; only registers count in wall time.
    const isComparable = table.replicaOf(row) === folds.self!.index || kind === CellKind.register
    if (!isComparable || !folds.isOwnOrFormer(row)) continue
    const until = table.keepUntilMs(row)
    if (keep !== 0) keep = until === 0 ? 0 : Math.max(keep, until)
  }
  return keep
}
