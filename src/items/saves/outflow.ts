import type { PreparedItem } from '../../base/model/items/item-key.js'
import { correctionsOf, type FinishedHandover } from './core/handover.js'
import type { SaveDebt } from './core/save-envelope.js'
import type { SaveMark } from './core/save-mark.js'
import { netChanges } from './corrections.js'
import type { SaveParts } from './save-parts.js'
import type { SavedStock } from './saved-stock.js'

/** The most kinds of item that the text of a report names. Its fields have all of them. */
const MAX_NAMED = 10
const MAX_NAME_LENGTH = 120

/** What a session's inventory had at one moment. */
export interface Holdings {
  readonly stock: SavedStock
  readonly debts: readonly SaveDebt[]
  /** The reconciliations that it contains, and that no stored save had until then. */
  readonly outcomes: readonly FinishedHandover[]
}

/**
 * Reports what has left an inventory outside storages since the save with which the player goes on, such as drops, gifts and
 * ingredients. No undo brings those items back from this server's world, so they may now exist twice.
 */
export function reportOutflow(
  parts: SaveParts,
  mark: SaveMark,
  saved: Holdings,
  now: Holdings,
  why: string,
): void {
  const left = outflowSince(parts, mark, saved, now)
  if (left.length === 0) return
  const { scope } = mark.checkpoint
  const named = left
    .slice(0, MAX_NAMED)
    .map(({ amount, item }) => `${amount} ${item.slice(0, MAX_NAME_LENGTH)}`)
  const more = left.length > MAX_NAMED ? ` and ${left.length - MAX_NAMED} more kinds` : ''
  parts.outdated.report(
    'doubled',
    { scope, left },
    `${why}, and the stored save of ${scope} still has items that had left the inventory here outside storages, so they may exist twice: ${named.join(', ')}${more}`,
  )
}

function outflowSince(
  { log, prepare, renamed }: SaveParts,
  { checkpoint }: SaveMark,
  saved: Holdings,
  now: Holdings,
): { readonly item: string; readonly amount: string }[] {
  const left = new Map<string, bigint>()
  const add = (item: PreparedItem, amount: bigint) => {
    const { text } = renamed(item)
    left.set(text, (left.get(text) ?? 0n) + amount)
  }
  for (const [{ debts, stock }, sign] of [
    [saved, 1n],
    [now, -1n],
  ] as const) {
    for (const { count, item } of stock.kinds()) add(item, sign * (count ?? 0n))
    for (const { amount, text } of debts) add(prepare(text), sign * amount)
  }
  const moves = log.since(checkpoint.scope, log.require(checkpoint))
  for (const { amount, item } of netChanges(moves)) add(prepare(item), amount)
  for (const outcome of now.outcomes.filter((each) => !saved.outcomes.includes(each)))
    for (const { amount, text } of correctionsOf(outcome)) add(prepare(text), amount)
  return [...left].flatMap(([item, amount]) => (amount > 0n ? [{ item, amount: String(amount) }] : []))
}
