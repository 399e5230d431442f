import * as v from 'valibot'
import { call } from '../route.js'
import { MAX_BROWSED } from './browse.js'
import { flag, nullableNumber, nullableText, optionalText, quantity, timeoutMs } from './fields.js'

export const SUPPLY_ORDERS = ['hour', 'day', 'total'] as const
export const DEFAULT_SUPPLY_LIMIT = 20

/** Why a figure is partial. */
const note = v.object({ code: v.string(), message: v.string() })

export const supplyRoutes = {
  supply: call(
    'GET /v1/supply',
    'Get the totals of the items that grow fastest, or of one item, with their changes, holders and depositors',
    {
      item: optionalText,
      search: optionalText,
      sort: v.exactOptional(v.picklist(SUPPLY_ORDERS), 'hour'),
      limit: v.exactOptional(
        v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(MAX_BROWSED)),
        DEFAULT_SUPPLY_LIMIT,
      ),
      /** The period for which to find the largest net deposits. Without it no ledger is read. */
      depositors: v.exactOptional(v.picklist(['hour', 'day'])),
      fresh: flag,
      timeout_ms: timeoutMs,
    },
    v.object({
      counted_at_ms: v.number(),
      /** How long the periods are that the changes really cover. */
      hour_ms: nullableNumber,
      day_ms: nullableNumber,
      /** How many items match, whatever the limit. */
      matching: v.number(),
      items: v.array(
        v.object({
          item: v.string(),
          scale: v.number(),
          total: quantity,
          in_transit: quantity,
          hour_change: v.nullable(quantity),
          day_change: v.nullable(quantity),
          storages: v.number(),
          holders: v.array(v.object({ storage: v.string(), world: nullableText, quantity })),
          depositors: v.nullable(v.array(v.object({ by: nullableText, net: quantity }))),
        }),
      ),
      notes: v.array(note),
    }),
  ),
}
