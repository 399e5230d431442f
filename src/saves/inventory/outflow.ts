/**
 * Tells the operator which items may be doubled or lost when a session ends without its last save. It compares the
 * inventory with the stored save, and subtracts the moves through storages, which the undo log has from that save's
 * *mark* on.
 */

import type { PreparedItem } from '../../base/model/items/item-key.js'
import { correctionsOf, type FinishedHandover } from '../core/handover.js'
import type { SaveDebt } from '../core/save-envelope.js'
import type { SaveMark } from '../core/save-mark.js'
import { netChanges } from '../handover/corrections.js'
import type { SaveParts } from '../save-parts.js'
import type { SavedStock } from './saved-stock.js'

/** The most kinds of item that the text of a report names. Its fields have all of them. */
const MAX_NAMED = 10
const MAX_NAME_LENGTH = 120

interface ItemAmount {
  readonly item: string
  readonly amount: string
}

/** What a session's inventory had at one moment. */
export interface Holdings {
  readonly stock: SavedStock
  readonly debts: readonly SaveDebt[]
  /** The reconciliations whose corrections the inventory contains, and that no stored save had until then. */
  readonly outcomes: readonly FinishedHandover[]
}

/**
 * Reports what has left an inventory outside storages since the save with which the player goes on, such as drops, gifts and
 * ingredients. No undo brings those items back from this server's world, so they may now exist twice. What has arrived
 * since, such as the other half of a gift, is in no save.
 */
export function reportOutflow(
  parts: SaveParts,
  mark: SaveMark,
  saved: Holdings,
  now: Holdings,
  why: string,
): void {
  reportSurplus(parts, mark.checkpoint.scope, outflowSince(parts, mark, saved, now), why)
}

/** Alerts the operator to doubled or lost items. `changes` has, by item, how many more the stored save has than it should. */
export function reportSurplus(
  parts: SaveParts,
  scope: string,
  changes: ReadonlyMap<string, bigint>,
  why: string,
): void {
  const [left, arrived] = [withSign(changes, 1n), withSign(changes, -1n)]
  const findings = [
    arrived.length > 0 &&
      `lacks items that had arrived here outside storages, so they may be lost: ${describe(arrived)}`,
    left.length > 0 &&
      `still has items that had left the inventory here outside storages, so they may exist twice: ${describe(left)}`,
  ].filter(Boolean)
  if (findings.length === 0) return
  // No count tells crafting from an exchange, and an operator who only gave the products would double them.
  const ofCrafting =
    findings.length > 1 ? '. If the former were crafted from the latter, nothing is lost or doubled' : ''
  const message = `${why}, and the stored save of ${scope} ${findings.join('; it ')}${ofCrafting}`
  parts.outdated.reportLoss('doubled', { scope, left, arrived }, message)
}

function withSign(changes: ReadonlyMap<string, bigint>, sign: bigint): ItemAmount[] {
  return [...changes].flatMap(([item, amount]) =>
    sign * amount > 0n ? [{ item, amount: String(sign * amount) }] : [],
  )
}

function describe(items: readonly ItemAmount[]): string {
  const named = items
    .slice(0, MAX_NAMED)
    .map(({ amount, item }) => `${amount} ${item.slice(0, MAX_NAME_LENGTH)}`)
  return named.join(', ') + (items.length > MAX_NAMED ? ` and ${items.length - MAX_NAMED} more kinds` : '')
}

/** By item, how many more the stored save has than the inventory and its moves through storages explain. */
function outflowSince(
  { log, prepare, renamed }: SaveParts,
  { checkpoint }: SaveMark,
  saved: Holdings,
  now: Holdings,
): Map<string, bigint> {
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
  return left
}
