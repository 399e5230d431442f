import { addQuantities, subtractQuantities } from '../model/quantity.js'
import { counterContribution, type Quantity } from '../model/rights.js'
import type { EntryRow } from '../model/rows.js'
import type { CellTable } from '../table/cell-table.js'
import type { EntryBooks, FoldIndex } from './fold-index.js'
import type { OwnChange } from './own-writes.js'

/** Computes the sums of an entry again, where a changed cell does more than add to them. */
export class Recount {
  constructor(
    private readonly table: CellTable,
    private readonly folds: FoldIndex,
  ) {}

  /**
   * Runs a change to an entry's durable cells and adjusts its sums. `own` is a local change that the sums already
   * include.
   */
  around(entry: EntryRow, change: () => void, own?: OwnChange): void {
    const before = this.folds.books(entry)
    change()
    this.since(entry, before, own)
  }

  since(entry: EntryRow, before: EntryBooks, own?: OwnChange): void {
    const after = this.folds.books(entry)
    const sum = subtractQuantities(after.sum, before.sum)
    const elsewhere = subtractQuantities(sum, subtractQuantities(after.own, before.own))
    this.table.addToTotal(entry, own ? subtractQuantities(sum, counterContribution(own)) : sum)
    let given: Quantity = 0
    for (const amount of own?.granted?.values() ?? []) given = addQuantities(given, amount)
    this.table.addRightsElsewhere(entry, subtractQuantities(elsewhere, given))
  }

  /**
   * Overwrites a cell that was corrupted in memory. Neither its old content nor its contribution to the entry's sums
   * can be trusted, so the other replicas' holdings are recounted from the cells. The local rights, including
   * pending writes, do not change.
   */
  restore(entry: EntryRow, change: () => void, grantsUnderWay: Quantity): void {
    const { table } = this
    const before = subtractQuantities(table.total(entry), table.ownRights(entry))
    change()
    const { sum, own } = this.folds.books(entry)
    const gain = subtractQuantities(addQuantities(subtractQuantities(sum, own), grantsUnderWay), before)
    table.addRightsElsewhere(entry, gain)
    table.addToTotal(entry, gain)
  }
}

/**
 * Whether the cells of an entry add up to the quantity kept of it. They do not while an own write is under way, or when
 * memory has altered a cell. A server that wrote such a cell again would spread the altered value (invariant S1).
 */
export function addsUp(
  { folds, table }: { readonly folds: FoldIndex; readonly table: CellTable },
  entry: EntryRow,
): boolean {
  return BigInt(folds.books(entry).sum) === BigInt(table.total(entry))
}
