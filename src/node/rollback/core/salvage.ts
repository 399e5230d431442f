/**
 * A rollback destroys the items that it takes from storages and gives back to none, since it never touches an inventory. With
 * `into`, each such take is followed by a *salvage* row, which puts the items into that storage in the same atomic write.
 */
import type { Row } from './piece.js'
import { madeOf, type Outcome } from './plan.js'

/** Adds the salvage rows. The takes of an item first pay for what the plan gives back of it, and for `givenBack`. */
export function withSalvage(
  rows: readonly Row[],
  into: string,
  givenBack: ReadonlyMap<string, bigint>,
): Row[] {
  const owed = new Map([...givenBack].filter(([, amount]) => amount > 0n))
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

/**
 * Limits the salvage rows of a batch to what their takes have removed. `unpaid` is what the takes of earlier batches lack of the
 * items that the plan gives back. It is withheld first, and the result has its new amounts.
 */
export function limitSalvage(
  batch: readonly Outcome[],
  unpaid: ReadonlyMap<string, bigint>,
): { outcomes: Outcome[]; unpaid: Map<string, bigint> } {
  const changed = new Map<string, bigint>()
  const takenBy = (take: Outcome) => -take.done - madeOf(take)
  const outcomes = batch.map((outcome, index) => {
    const { change, done, item, paidFirst } = outcome
    const lacking = changed.get(item) ?? unpaid.get(item) ?? 0n
    if (paidFirst === undefined) {
      const share = batch[index + 1]?.paidFirst ?? -done - change
      if (share > takenBy(outcome) && change < 0n) changed.set(item, lacking + share - takenBy(outcome))
      return outcome
    }
    const spare = within(takenBy(batch[index - 1]!) - paidFirst - done, change)
    const withheld = within(lacking, spare)
    if (withheld > 0n) changed.set(item, lacking - withheld)
    // The takes' own rows report what is lacking.
    return { ...outcome, change: spare - withheld, short: 0n, obstacle: undefined }
  })
  return { outcomes, unpaid: changed }
}

/** An undo gives salvaged items back only as far as it takes them out of the storage again, whose row reports the rest. */
export function limitUndo(batch: readonly Outcome[]): Outcome[] {
  return batch.map((outcome, index) => {
    const salvage = batch[index + 1]
    if (salvage?.paidFirst === undefined) return outcome
    const change = within(outcome.change - salvage.short, outcome.change)
    return { ...outcome, change, short: within(outcome.short, change) }
  })
}

function within(amount: bigint, most: bigint): bigint {
  return amount < 0n ? 0n : amount < most ? amount : most
}
