import type { History, Numbered } from '../history/history.js'
import { PLAYER_ITEMS } from '../history/plays.js'
import { type FinalRead, type ItemAmount, MOVED_FROM, MOVED_TO, type Operation } from '../history/records.js'
import { forgottenWithDisk, lostDisks } from './lost-disks.js'

/** What the history says of one item in one storage. */
export interface ItemBook {
  readonly storage: string
  readonly item: string
  /** The bounds of the final quantity. They differ if some operations may or may not have taken effect. */
  least: number
  most: number
  isWithdrawn: boolean
  /** Each operation on the item, its signed amount, and whether it has certainly taken effect. */
  readonly changes: { operation: Numbered<Operation>; amount: number; isCertain: boolean }[]
}

/** With more uncertain changes of one item, any quantity between the bounds is accepted, instead of trying each subset. */
const MAX_UNCERTAIN = 12

export function keyOf({ storage, item }: Pick<ItemAmount, 'storage' | 'item'>): string {
  return `${storage}\n${item}`
}

/**
 * Returns a server's quantities by `keyOf`. Items that a transfer has moved count in the storage that they came
 * from. The players' items are left out, because they are counted together with the inventories.
 */
export function shownBy({ quantities }: Pick<FinalRead, 'quantities'>): Map<string, number> {
  const shown = new Map<string, number>()
  for (const [storage, item, text] of quantities) {
    if (item.startsWith(PLAYER_ITEMS)) continue
    const key = keyOf({ storage: storage === MOVED_TO ? MOVED_FROM : storage, item })
    shown.set(key, (shown.get(key) ?? 0) + Number(text))
  }
  return shown
}

export function bookItems(history: History): Map<string, ItemBook> {
  const books = new Map<string, ItemBook>()
  const mayBeLost = lostDisks(history)
  const isForgotten = forgottenWithDisk(history)
  for (const operation of history.operations) {
    const certainty = certaintyOf(operation, isForgotten(operation))
    // A compensation may be lost with its disk while other servers still hold the withdrawal.
    if (certainty === 'no' && (operation.outcome === 'failed' || !mayBeLost(operation))) continue
    const isCertain = certainty === 'yes' && !mayBeLost(operation)
    for (const { storage, item, amount } of changesOf(operation, isForgotten(operation))) {
      const key = keyOf({ storage, item })
      const book = books.get(key) ?? { storage, item, least: 0, most: 0, isWithdrawn: false, changes: [] }
      books.set(key, book)
      if (isCertain || amount < 0) book.least += amount
      if (isCertain || amount > 0) book.most += amount
      if (amount < 0) book.isWithdrawn = true
      book.changes.push({ operation, amount, isCertain })
    }
  }
  return books
}

/**
 * Returns each final quantity that some subset of the uncertain changes explains, with the sizes of those subsets, or
 * undefined if there are too many to try.
 */
export function outcomesOf({ changes }: ItemBook): Map<number, Set<number>> | undefined {
  const uncertain = changes.filter(({ isCertain }) => !isCertain)
  if (uncertain.length > MAX_UNCERTAIN) return undefined
  const certain = changes.reduce((sum, { amount, isCertain }) => (isCertain ? sum + amount : sum), 0)
  let subsets = [{ quantity: certain, size: 0 }]
  for (const { amount } of uncertain)
    subsets = subsets.flatMap((subset) => [
      subset,
      { quantity: subset.quantity + amount, size: subset.size + 1 },
    ])
  const outcomes = new Map<number, Set<number>>()
  for (const { quantity, size } of subsets)
    outcomes.set(quantity, (outcomes.get(quantity) ?? new Set<number>()).add(size))
  return outcomes
}

/** Returns how far a final quantity is above the nearest one that the history explains. It is negative if items are lost. */
export function deviationOf(book: ItemBook, quantity: number): number {
  if (quantity <= book.least) return quantity - book.least
  if (quantity >= book.most) return quantity - book.most
  const distances = [...(outcomesOf(book)?.keys() ?? [quantity])].map((possible) => quantity - possible)
  return distances.reduce((nearest, distance) =>
    Math.abs(distance) < Math.abs(nearest) ? distance : nearest,
  )
}

function changesOf(operation: Operation, isForgotten: boolean): readonly ItemAmount[] {
  if (operation.type === 'deposit') return [operation]
  if (operation.type === 'withdraw') return [{ ...operation, amount: -operation.amount }]
  if (operation.type === 'checkpoint')
    return operation.undone || !isForgotten
      ? [operation, { ...operation, amount: -operation.amount }]
      : [operation]
  return operation.type === 'batch' ? operation.changes : []
}

/** Returns whether the operation has a lasting effect on quantities. */
function certaintyOf(operation: Operation, isForgotten: boolean): 'yes' | 'no' | 'perhaps' {
  // Its deposit and the undo must cancel out, unless the server lost its disk between the two.
  if (operation.type === 'checkpoint') return operation.undone || !isForgotten ? 'yes' : 'perhaps'
  if (operation.outcome === 'failed') return 'no'
  if (operation.outcome === 'unknown') return 'perhaps'
  if (operation.type !== 'withdraw' || operation.backed) return 'yes'
  // Until a withdrawal is compensated, the player has the items.
  if (operation.settled === undefined) return isForgotten ? 'perhaps' : 'yes'
  return operation.settled === 'confirmed' ? 'yes' : 'no'
}
