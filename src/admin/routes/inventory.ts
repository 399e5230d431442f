import * as v from 'valibot'
import { call, stream } from '../route.js'
import { amount, flag, nullableText, optionalText, quantity, timeoutMs } from './fields.js'

/** The most rows in one request of an import, and the most items in one request for their present keys. */
export const MAX_ROWS_A_REQUEST = 256

const importId = v.pipe(v.string(), v.regex(/^[0-9a-f]{32,64}$/))
const batchNumber = v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(1_000_000))

/** The routes behind import, export and backup. */
export const inventoryRoutes = {
  inventory_rules: call(
    'GET /v1/inventory/rules',
    'Get what is needed to check a file before importing it',
    {},
    v.object({
      item_namespace: v.string(),
      item_scales: v.array(v.tuple([v.string(), v.number()])),
      worlds: v.array(v.string()),
    }),
  ),
  inventory: stream(
    'GET /v1/inventory',
    'List all items of all storages, or of some, several rows on a line',
    { storage: optionalText, world: optionalText },
    v.object({
      world: nullableText,
      rows: v.array(v.tuple([v.string(), v.string(), quantity])),
      /** Set if the items have not reached the storage yet. */
      in_transit: v.optional(v.boolean()),
    }),
  ),
  import_binding: stream(
    'POST /v1/imports/{id}/binding',
    'Bind an import to this server for as long as the response is read',
    { id: importId, timeout_ms: timeoutMs },
    v.object({ state: v.picklist(['waiting', 'bound', 'no-group']) }),
  ),
  import_progress: call(
    'POST /v1/imports/{id}/progress',
    'Catch up with all servers, unless local is set, and list the batches of an import that have taken effect',
    { id: importId, world: optionalText, batches: batchNumber, local: flag, timeout_ms: timeoutMs },
    v.object({ applied: v.array(v.number()) }),
  ),
  import_batch: call(
    'POST /v1/imports/{id}/batches',
    'Deposit rows of storage, item and amount atomically, unless this batch has taken effect before',
    {
      id: importId,
      world: optionalText,
      batch: batchNumber,
      rows: v.pipe(v.array(v.strictTuple([v.string(), v.string(), amount])), v.maxLength(MAX_ROWS_A_REQUEST)),
    },
    v.object({ applied: v.boolean() }),
  ),
  pack: call(
    'POST /v1/pack',
    'Pack the storages that a bulk load has changed, if they are enough to slow the next start',
    {},
    v.object({ finished: v.boolean() }),
  ),
  present_keys: call(
    'POST /v1/storages/{storage}/present-keys',
    'Get the keys under which a storage counts these items now, after all renames',
    {
      storage: v.string(),
      world: optionalText,
      items: v.pipe(v.array(v.string()), v.maxLength(MAX_ROWS_A_REQUEST)),
    },
    v.object({ keys: v.array(v.string()) }),
  ),
  item_labels: call(
    'POST /v1/items/labels',
    'Get a short name for each large item among these keys, and null for any other',
    { items: v.pipe(v.array(v.string()), v.maxLength(MAX_ROWS_A_REQUEST)) },
    v.object({ labels: v.array(nullableText) }),
  ),
  flush: call(
    'POST /v1/flush',
    'Wait until all writes so far are in the journal',
    {},
    v.object({ flushed: v.boolean() }),
  ),
}
