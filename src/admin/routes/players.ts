import * as v from 'valibot'
import { call } from '../route.js'
import { MAX_BROWSED } from './browse.js'
import { amount, flag, nullableText, optionalNumber, optionalText, quantity, timeoutMs } from './fields.js'
import { ledgerLine } from './reports.js'

const texts = v.array(v.string())
/** `label` is the short name of a large item, whose key has only a hash. */
const itemAmount = { item: v.string(), label: nullableText, amount: quantity }
const amounts = v.array(v.object(itemAmount))
const held = v.array(v.object({ ...itemAmount, by: nullableText }))
/** `kept_for` is the game's own reason, if it has asked for the copy. */
const earlierSave = {
  id: v.string(),
  time_ms: v.number(),
  reason: v.picklist(['logout', 'play', 'restore']),
  kept_for: v.nullish(v.string()),
}
/** Exactly one of `save` and `at_ms` chooses the earlier save. */
const choice = {
  player: v.string(),
  save: optionalText,
  at_ms: optionalNumber,
  pattern: optionalText,
  reverse_deals: flag,
  timeout_ms: timeoutMs,
}
const holders = v.array(
  v.object({ kind: v.picklist(['storage', 'player']), id: v.string(), world: nullableText, quantity }),
)
const plan = {
  save: v.object(earlierSave),
  revision: v.string(),
  changes: amounts,
  replaces_damaged: v.boolean(),
  withheld: v.array(
    v.object({
      ...itemAmount,
      cause: v.picklist(['held', 'doubt']),
      reason: v.string(),
      follows: v.optional(nullableText),
      holders,
    }),
  ),
  unsearched: texts,
  moves: v.array(v.object({ ...itemAmount, storage: v.string(), world: nullableText })),
  deals: v.array(v.object({ ...itemAmount, partners: texts })),
  keeps_deals: v.boolean(),
  deals_uncovered: texts,
  excess: amounts,
  kept: amounts,
  unpaid: amounts,
  uncovered: texts,
  skipped: texts,
  needs_consent: v.boolean(),
}
/** Without `amount`, all of the item moves. */
const move = {
  player: v.string(),
  storage: v.string(),
  world: optionalText,
  item: v.string(),
  amount: v.exactOptional(amount),
  by: optionalText,
  timeout_ms: timeoutMs,
}
const moved = v.object({
  amount: quantity,
  shortfall: v.nullable(v.object({ reason: v.string(), unaccepted: v.nullish(v.boolean()) })),
})

/** The support desk. All but `holders` need the saves that a game lends. */
export const playerRoutes = {
  holders: call(
    'GET /v1/holders',
    "Rank the storages, and the players' saves if they are lent, by the items that match a pattern",
    {
      pattern: v.string(),
      prefix: optionalText,
      limit: v.exactOptional(v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(MAX_BROWSED))),
    },
    v.object({
      holders,
      count: v.number(),
      total: quantity,
      unreadable: v.number(),
      has_saves: v.boolean(),
    }),
  ),
  player: call(
    'GET /v1/player',
    "Get a player's status, stored inventory, debts, earlier saves, and latest moves and deals",
    { player: v.string(), timeout_ms: timeoutMs },
    v.object({
      status: v.picklist(['offline', 'online', 'unreconciled', 'unconfirmed', 'damaged']),
      server_id: nullableText,
      items: held,
      debts: held,
      awaited_servers: texts,
      earlier: v.array(
        v.object({
          ...earlierSave,
          server_id: v.string(),
          awaited_servers: texts,
          changes_after: v.nullable(amounts),
        }),
      ),
      moves: v.array(v.object({ ...ledgerLine, server_id: v.string() })),
      deals: v.optional(v.array(v.object({ ...ledgerLine, server_id: v.string() }))),
      notes: texts,
    }),
  ),
  player_restore_plan: call(
    'GET /v1/player/restore',
    "Work out what restoring a player's items to an earlier save would do",
    choice,
    v.object(plan),
  ),
  player_restore_preview: call(
    'POST /v1/player/restore/preview',
    "Work out what a player's restore would do with the owner's consent, and change nothing",
    { ...choice, accept_doubling: flag, accept_items: v.exactOptional(texts) },
    v.object(plan),
  ),
  player_restore: call(
    'POST /v1/player/restore',
    "Restore a player's items to an earlier save",
    {
      ...choice,
      revision: optionalText,
      accept_doubling: flag,
      accept_items: v.exactOptional(texts),
      by: optionalText,
    },
    v.object({ ...plan, undo: nullableText }),
  ),
  player_take: call(
    'POST /v1/player/take',
    "Move items from an offline player's inventory into a storage",
    move,
    moved,
  ),
  player_give: call(
    'POST /v1/player/give',
    "Move items from a storage into an offline player's inventory",
    move,
    moved,
  ),
}
