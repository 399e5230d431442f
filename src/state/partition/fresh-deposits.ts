import { addQuantities, subtractQuantities } from '../model/quantity.js'
import type { Quantity } from '../model/rights.js'
import type { EntryRow } from '../model/rows.js'

/**
 * What callers have deposited in this process while numbering is held, less what has been withdrawn since. No other
 * history of this server contains those deposits, so no lost write can have spent them (invariant W7). The amounts are
 * never journalled: the next start could not tell its directory from a backup of it.
 */
export class FreshDeposits {
  /**
   * At most one for each entry with an unnumbered write, which also keeps the row from being reused. It is removed when
   * it is spent, or when numbering opens.
   */
  private readonly amounts = new Map<EntryRow, Quantity>()

  of(entry: EntryRow): Quantity {
    return this.amounts.get(entry) ?? 0
  }

  add(entry: EntryRow, amount: Quantity): void {
    this.amounts.set(entry, addQuantities(this.of(entry), amount))
  }

  /** Every withdrawal uses these deposits first, whether it is backed, provisional or an undo. */
  spend(entry: EntryRow, amount: Quantity): void {
    if (this.amounts.size === 0) return
    const left = subtractQuantities(this.of(entry), amount)
    if (left > 0) this.amounts.set(entry, left)
    else this.amounts.delete(entry)
  }

  clear(): void {
    this.amounts.clear()
  }
}
