import type { CounterCell } from '../model/cell.js'
import type { Fold } from '../model/fold.js'
import type { CellRow, EntryRow } from '../model/rows.js'
import type { CellTable } from '../table/cell-table.js'
import { hasPassed } from '../table/counter-cells.js'
import type { FoldIndex } from './fold-index.js'
import type { OwnChange, OwnWrites } from './own-writes.js'
import type { Recount } from './recount.js'
import type { ReplicaState } from './replica-state.js'

/** Stores counter cells in their rows and keeps the entry's total and rights up to date. */
export class CounterWrites {
  /**
   * The entries that may need work for a fold, either this server's own or that of a replica to which it granted rights.
   * `FoldWriter` removes each as it visits it.
   */
  readonly foldWork = new Set<EntryRow>()

  constructor(
    private readonly table: CellTable,
    private readonly own: OwnWrites,
    private readonly folds: FoldIndex,
    private readonly recount: Recount,
    /** Reports a change caused by a local write. Merges report their own changes. */
    private readonly changedHere: (entry: EntryRow) => void,
  ) {
    table.holders.add({
      needs: (entry) => this.foldWork.has(entry) && folds.isUnfinished(entry),
      forget: (entry) => this.foldWork.delete(entry),
    })
  }

  set(state: ReplicaState, row: CellRow, cell: CounterCell, own: OwnChange | undefined): void {
    const { table } = this
    const entry = table.entryOf(row)
    const before = table.numberOf(row)
    const reclaims = state.folds.length > 0 && state.folds.some(isBetween(before, cell.number))
    const { self } = this.folds
    const hasFolded = self !== undefined && self.folds.length > 0
    if (reclaims || (hasFolded && (cell.value.granted.length > 0 || cell.value.passed)))
      this.foldWork.add(entry)
    // The successor's cell may have arrived, and its work have been done, while this write was on its way to the journal.
    else if (own && !this.folds.isEmpty && this.namesFolded(cell)) this.foldWork.add(entry)
    const hasClaims = own !== undefined && table.counters.grants(row).some(([, amount]) => amount < 0)
    const isPassed = hasPassed(cell.value) || table.counters.hasPassed(row)
    if (isPassed) state.awaitedAt = Math.max(state.awaitedAt, cell.number)
    const isRedirected = own !== undefined && this.mayBeRedirected(own)
    const mayChangeWhatCounts = reclaims || state.coveredBy.length > 0 || this.folds.hasLeaving
    if (before === cell.number) this.restore(entry, row, cell)
    else if (mayChangeWhatCounts || isPassed || hasClaims || isRedirected || own?.changesLists)
      this.countAgain(entry, row, cell, own)
    else if (own) table.setCounter(row, cell.number, cell.value)
    else this.merge(entry, row, cell)
  }

  private namesFolded({ value: { granted, passed = [] } }: CounterCell): boolean {
    const { folds } = this
    return (
      granted.some(([receiver]) => folds.isFolded(receiver)) ||
      passed.some(({ receiver }) => folds.isFolded(receiver))
    )
  }

  /**
   * A fold can redirect or void a grant that is still on its way to the journal. Every claim counts, because a retirement may
   * have ended meanwhile, after which its fold is forgotten.
   */
  private mayBeRedirected({ granted }: OwnChange): boolean {
    if (granted === undefined) return false
    for (const [receiver, amount] of granted) if (amount < 0 || this.folds.isFolded(receiver)) return true
    return false
  }

  private merge(entry: EntryRow, row: CellRow, cell: CounterCell): void {
    const goesBack = this.table.counters.exceeds(row, cell.value)
    this.table.mergeCounter(row, cell.number, cell.value)
    // A total that shrinks suggests that the old value was corrupted in memory. Recount, or the error would stay in
    // the quantity.
    if (goesBack) this.restore(entry, row, cell)
  }

  // The next two are methods of their own because a closure in `set` would cost every write an allocation.

  private restore(entry: EntryRow, row: CellRow, { number, value }: CounterCell): void {
    const underWay = this.own.grantsUnderWay(entry)
    this.recount.restore(entry, () => this.table.setCounter(row, number, value), underWay)
  }

  private countAgain(
    entry: EntryRow,
    row: CellRow,
    { number, value }: CounterCell,
    own: OwnChange | undefined,
  ): void {
    this.recount.around(entry, () => this.table.setCounter(row, number, value), own)
    if (own) this.changedHere(entry)
  }
}

/** Whether a fold came after one number of its replica, and before another one. */
function isBetween(before: number, next: number): (fold: Fold) => boolean {
  return ({ number }) => before <= number && number < next
}
