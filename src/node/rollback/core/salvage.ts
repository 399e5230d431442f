/**
 * A rollback destroys the items that it takes from storages and gives back to none, since it never touches an inventory. With
 * `into`, each such take is followed by a *salvage* row, which puts the items into that storage in the same atomic write.
 */
import type { Row } from './piece.js'

/** Adds the salvage rows. The takes of an item first pay for what the plan gives back of it. */
export function withSalvage(rows: readonly Row[], into: string): Row[] {
  const owed = new Map<string, bigint>()
  for (const { change, item } of rows) if (change > 0n) owed.set(item, (owed.get(item) ?? 0n) + change)
  return rows.flatMap((row) => {
    if (row.change > 0n) return [row]
    const taken = -row.change
    const due = owed.get(row.item) ?? 0n
    const paid = due < taken ? due : taken
    owed.set(row.item, due - paid)
    return paid === taken ? [row] : [row, { ...row, storage: into, change: taken - paid, paidFirst: paid }]
  })
}

/** How many items a salvage row may add now, if the take before it will then have removed so many in all. */
export function salvageable({ paidFirst = 0n }: Row, done: bigint, taken: bigint): bigint {
  const amount = taken - paidFirst - done
  return amount > 0n ? amount : 0n
}
