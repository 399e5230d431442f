import type { History } from '../history/history.js'
import { bookItems, keyOf, shownBy } from '../judge/books.js'

/** The books of an item, or of all items of a storage that has many. */
export interface LedgerRow {
  readonly name: string
  putIn: number
  takenOut: number
  /** The bounds of the final quantity, which differ if some outcomes are unknown. */
  least: number
  most: number
  /** The final quantity on each server, in the order of the final reads. */
  readonly shown: number[]
}

const MAX_ITEMS_A_STORAGE = 8

export function ledgerOf(history: History): LedgerRow[] {
  const books = [...bookItems(history).values()]
  const reads = history.reads.map(shownBy)
  const kinds = new Map<string, number>()
  for (const { storage } of books) kinds.set(storage, (kinds.get(storage) ?? 0) + 1)
  const rows = new Map<string, LedgerRow>()
  for (const book of books) {
    const count = kinds.get(book.storage)!
    const name = `${book.storage}: ${count > MAX_ITEMS_A_STORAGE ? `${count} kinds` : book.item}`
    const row = rows.get(name) ?? {
      name,
      putIn: 0,
      takenOut: 0,
      least: 0,
      most: 0,
      shown: reads.map(() => 0),
    }
    rows.set(name, row)
    for (const { amount, isCertain } of book.changes)
      if (isCertain) row[amount > 0 ? 'putIn' : 'takenOut'] += Math.abs(amount)
    row.least += book.least
    row.most += book.most
    for (const [index, shown] of reads.entries()) row.shown[index]! += shown.get(keyOf(book)) ?? 0
  }
  return [...rows.values()].sort((left, right) => (left.name < right.name ? -1 : 1))
}
