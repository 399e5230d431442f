import type { EntryRow } from '../model/rows.js'

/** Whoever keeps the row of an item's entry from one turn of the event loop to another. */
export interface RowHolder {
  /** The row is about to be freed, and may then stand for another item. It is still readable during the call. */
  forget(entry: EntryRow): void
  /** Whether the row must stay, so that the entry is not collected and its storage does not fall asleep. */
  needs?(entry: EntryRow): boolean
  /** The entry's storage has woken, and this is its new row. */
  woke?(entry: EntryRow): void
}

/**
 * The holders of a table's rows (invariant D8). An entry loses its row when it is garbage-collected and when its storage
 * falls asleep. Both ask the holders first, and the table then tells every one of them.
 */
export class RowHolders {
  /** A few for each partition. One that ends before its partition removes itself. */
  private holders: readonly RowHolder[] = []

  add(holder: RowHolder): void {
    this.holders = [...this.holders, holder]
  }

  delete(holder: RowHolder): void {
    this.holders = this.holders.filter((other) => other !== holder)
  }

  need(entry: EntryRow): boolean {
    return this.holders.some((holder) => holder.needs?.(entry))
  }

  forget(entry: EntryRow): void {
    for (const holder of this.holders) holder.forget(entry)
  }

  woke(entry: EntryRow): void {
    for (const holder of this.holders) holder.woke?.(entry)
  }
}
