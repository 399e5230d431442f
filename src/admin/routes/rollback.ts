import * as v from 'valibot'
import { call, stream } from '../route.js'
import {
  flag,
  nullableNumber,
  nullableText,
  optionalNumber,
  optionalText,
  quantity,
  timeoutMs,
} from './fields.js'

const place = { storage: v.string(), world: nullableText }

const progress = v.picklist(['unfinished', 'short', 'done'])

const selection = v.object({
  by: v.nullish(v.string()),
  storage: v.nullish(v.string()),
  /** Empty for the shared storage. A rollback of an earlier version has none, and selects all storages of that name. */
  world: v.nullish(v.string()),
  item: v.nullish(v.string()),
  loose: v.boolean(),
  since_ms: v.number(),
  until_ms: v.number(),
})

/** A plan is followed by its rows. */
const planLines = [
  v.object({
    type: v.literal('plan'),
    id: v.string(),
    action: v.picklist(['new', 'resume', 'undo']),
    selection,
    other_worlds: v.array(v.string()),
    /** The first of the items that it destroys, and their number. They are no lines of their own, which an earlier client would misread. */
    destroyed: v.optional(v.array(v.object({ item: v.string(), amount: quantity }))),
    destroyed_kinds: v.optional(v.number()),
    /** Who has received the withdrawn items in deals. */
    receivers: v.optional(
      v.array(v.object({ item: v.string(), amount: quantity, from: v.string(), to: v.array(v.string()) })),
    ),
    has_more_receivers: v.optional(v.boolean()),
  }),
  v.object({
    type: v.literal('row'),
    ...place,
    item: v.string(),
    change: quantity,
    short: quantity,
    obstacle: v.nullable(v.picklist(['gone', 'rights', 'world', 'data'])),
    takers: v.nullable(v.array(v.object({ by: nullableText, amount: quantity }))),
  }),
  v.object({ type: v.literal('created'), item: v.string(), amount: quantity }),
] as const

/** The routes behind `silo-mesh rollback`, and the one with which `restore-storage` keeps rollbacks from repeating it. */
export const rollbackRoutes = {
  rollbacks: stream(
    'GET /v1/rollbacks',
    'List the recorded rollbacks, oldest first',
    { timeout_ms: timeoutMs },
    v.object({
      id: v.string(),
      made_at_ms: v.number(),
      selection,
      is_undone: v.boolean(),
      progress,
    }),
  ),
  rollback_draft: stream(
    'POST /v1/rollbacks/drafts',
    'Plan a rollback, or the rest or the undo of a recorded one; the draft can be run while the response is open',
    {
      by: optionalText,
      storage: optionalText,
      world: optionalText,
      item: optionalText,
      loose: flag,
      since_ms: optionalNumber,
      until_ms: optionalNumber,
      into: optionalText,
      resume: optionalText,
      undo: optionalText,
      timeout_ms: timeoutMs,
    },
    v.variant('type', [
      ...planLines,
      v.object({ type: v.literal('actor'), by: v.string() }),
      v.object({ type: v.literal('overfull'), ...place }),
      v.object({ type: v.literal('earlier'), id: v.string(), progress }),
      v.object({
        type: v.literal('restore'),
        ...place,
        item: v.string(),
        backup_ms: v.number(),
        time_ms: v.number(),
      }),
      v.object({
        type: v.literal('doubt'),
        server_id: v.string(),
        cause: v.string(),
        time_ms: nullableNumber,
        since_ms: v.optional(v.number()),
        offset_ms: v.optional(v.number()),
        error: v.optional(v.string()),
      }),
      v.object({
        type: v.literal('skipped'),
        ...place,
        item: v.string(),
        change: quantity,
        since_ms: v.number(),
        server_id: v.string(),
        reason: v.picklist(['save', 'withdrawal', 'duplicate']),
      }),
      v.object({
        type: v.literal('ready'),
        draft: v.string(),
        has_matched: v.boolean(),
        has_more: v.optional(v.boolean()),
        /** The sides of trades that stay. They are no lines of their own, which an earlier client would misread. */
        halves: v.optional(v.array(v.object({ ...place, item: v.string(), change: quantity }))),
        /** The first of the changes that are left out because a save may have made them, and their number. */
        unsure: v.optional(v.array(v.object({ ...place, item: v.string(), change: quantity }))),
        unsure_count: v.optional(v.number()),
      }),
    ]),
  ),
  restore_notice: call(
    'POST /v1/rollbacks/restores',
    'Tell a majority that this server is about to put a storage back to a backup',
    {
      storage: v.string(),
      world: optionalText,
      backup_ms: v.number(),
      changes: v.number(),
      timeout_ms: timeoutMs,
    },
    v.object({}),
  ),
  rollback_run: stream(
    'POST /v1/rollbacks/drafts/{draft}/run',
    'Record a draft and act on it, until it is done or the response is closed',
    { draft: v.string(), timeout_ms: timeoutMs },
    v.variant('type', [
      ...planLines,
      v.object({ type: v.literal('progress'), done: v.number(), total: v.number() }),
    ]),
  ),
}
