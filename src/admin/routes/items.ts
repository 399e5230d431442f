import * as v from 'valibot'
import { CONSISTENCY_LEVELS, READ_LEVELS } from '../../base/model/consistency.js'
import { MAX_PAGE_SIZE } from '../../consensus/registry/pages.js'
import { call, stream } from '../route.js'
import {
  amount,
  flag,
  itemFilter,
  nullableText,
  optionalNumber,
  optionalText,
  quantity,
  timeoutMs,
} from './fields.js'

const place = { storage: v.string(), world: optionalText }

/** Most items in one page. */
export const MAX_ITEMS_A_PAGE = MAX_PAGE_SIZE

const freshness = { level: v.exactOptional(v.picklist(READ_LEVELS), 'LOCAL'), timeout_ms: timeoutMs }

const item = v.object({ item: v.string(), quantity, attainable: quantity })

const change = {
  ...place,
  item: v.string(),
  amount,
  level: v.exactOptional(v.picklist(CONSISTENCY_LEVELS), 'LOCAL'),
  timeout_ms: timeoutMs,
  by: optionalText,
  operation_id: optionalText,
}

const changed = {
  storage: v.string(),
  world: nullableText,
  item: v.string(),
  amount: quantity,
  quantity,
  level: v.picklist(CONSISTENCY_LEVELS),
}

const scope = v.union([v.object({ world: v.string() }), v.object({ player: v.string() })])

export const withdrawalCase = v.object({
  id: v.string(),
  server_id: v.string(),
  storage: v.string(),
  item: v.string(),
  amount: quantity,
  made_at_ms: v.number(),
  state: v.string(),
  by: v.nullish(v.string()),
  operation_id: v.nullish(v.string()),
  scope: v.nullish(v.union([scope, v.array(scope)])),
})

/**
 * The routes for storages and their items. A change is as durable as its requested level when the response arrives.
 */
export const itemRoutes = {
  storages: stream(
    'GET /v1/storages',
    'List the storages that this server knows, with how much they hold',
    {},
    v.object({ storage: v.string(), world: nullableText, items: v.number(), quantity }),
  ),
  storage: stream(
    'GET /v1/storages/{storage}/items',
    'List the items of a storage, all or some',
    { ...place, ...itemFilter, ...freshness },
    v.object({ ...item.entries, text: nullableText }),
  ),
  storage_page: call(
    'GET /v1/storages/{storage}/items/page',
    'Get one page of the items of a storage, in an order',
    {
      ...place,
      ...itemFilter,
      ...freshness,
      sort: v.exactOptional(v.picklist(['key', 'quantity']), 'key'),
      reverse: flag,
      limit: optionalNumber,
      after: optionalText,
    },
    v.object({ items: v.array(item), next: nullableText }),
  ),
  deposit: call(
    'POST /v1/storages/{storage}/deposits',
    'Put items into a storage',
    change,
    v.object(changed),
  ),
  withdraw: call(
    'POST /v1/storages/{storage}/withdrawals',
    'Take items out of a storage',
    { ...change, mode: v.exactOptional(v.picklist(['optimistic', 'backed']), 'backed') },
    v.object({ ...changed, kind: v.picklist(['backed', 'provisional']), withdrawal_id: nullableText }),
  ),
  insert: call(
    'POST /v1/storages/{storage}/insertions',
    'Put as many items into a storage as its capacity admits',
    change,
    v.object(changed),
  ),
  take: call(
    'POST /v1/storages/{storage}/takings',
    'Take up to so many items out of a storage, borrowing their rights',
    change,
    v.object(changed),
  ),
  conflicts: stream('GET /v1/conflicts', 'List the withdrawals that wait for a decision', {}, withdrawalCase),
  conflict_resolve: call(
    'POST /v1/conflicts/{id}/decision',
    'Decide a conflict: keep the withdrawal, or compensate it',
    { id: v.string(), decision: v.picklist(['keep', 'compensate']) },
    v.object({ id: v.string(), decision: v.picklist(['keep', 'compensate']) }),
  ),
  compensations: stream(
    'GET /v1/compensations',
    'List the compensated withdrawals that nobody has acknowledged',
    {},
    withdrawalCase,
  ),
  compensation_acknowledge: call(
    'POST /v1/compensations/{id}/acknowledgement',
    'Acknowledge that the items were taken back from the player',
    { id: v.string() },
    v.object({ id: v.string(), acknowledged: v.boolean() }),
  ),
}
