import * as v from 'valibot'
import { call, stream } from '../route.js'
import {
  flag,
  metadata,
  nullableNumber,
  nullableText,
  optionalNumber,
  optionalText,
  timeoutMs,
} from './fields.js'

const entity = {
  version: v.number(),
  created_by: v.string(),
  created_at_ms: v.number(),
  updated_by: v.string(),
  updated_at_ms: v.number(),
}
const position = { x: v.number(), y: v.number(), z: v.number() }

export const anchor = v.object({
  id: v.string(),
  storage: v.string(),
  /** Whether the storage belongs to that world; otherwise all servers share it. */
  own_world: v.boolean(),
  world: v.string(),
  position: v.object(position),
  metadata,
  ...entity,
})

const transfer = {
  id: v.string(),
  from: v.string(),
  to: v.string(),
  items: v.array(v.string()),
  rate: v.number(),
  /** Present if the transfer leaves so many of each kind in its source. */
  leave_in_storage: v.optional(nullableNumber),
  enabled: v.boolean(),
  metadata,
  ...entity,
}

/** What the answering server sees in the source of a transfer that takes nothing out of it. */
export const causesInSource = {
  /** Set if the source has items for the transfer, but no more than it is to leave there. */
  is_at_level: v.optional(v.nullable(v.boolean())),
  /** Up to five servers that hold the rights for which it waits, each with its status as a member. */
  rights_holders: v.optional(v.nullable(v.array(v.object({ server_id: v.string(), status: v.string() })))),
}

/** Who runs a transfer. Only the owner knows the state and what it has moved; elsewhere they are null. */
export const transferRun = v.object({
  ...transfer,
  owner: nullableText,
  state: nullableText,
  moved: nullableText,
  waiting_for_rights: nullableNumber,
  /** The world of the source, or else of the target, if none of its hosts can be reached. */
  unhosted_world: v.optional(v.string()),
  /** Set while this server does not reach the strong keys, without which no server keeps a transfer. */
  outage: v.optional(v.picklist(['no-majority', 'no-backend'])),
  ...causesInSource,
})

const raft = v.object({
  group_id: v.string(),
  epoch: v.number(),
  role: v.string(),
  /** Why this member has stopped. */
  stopped: nullableText,
  confirmed: v.boolean(),
  /** While it is not confirmed: the voters that are away. */
  awaited: v.array(v.string()),
  term: v.number(),
  leader: nullableText,
  commit_index: v.number(),
  applied_index: v.number(),
  rejections: v.record(v.string(), v.number()),
  peers: v.array(
    v.object({
      server_id: v.string(),
      replica: v.string(),
      voter: v.boolean(),
      match_index: nullableNumber,
      active: v.nullable(v.boolean()),
    }),
  ),
})

const rename = {
  from: v.string(),
  to: v.string(),
  renamed_by: v.string(),
  renamed_at_ms: v.number(),
}

const deleted = v.object({ id: v.string(), deleted: v.boolean() })
const id = v.string()

/** Anchors, transfers, renamed items and the strong group. */
export const structureRoutes = {
  anchors: stream(
    'GET /v1/anchors',
    'List the anchors, as this server sees them',
    { world: optionalText, storage: optionalText },
    anchor,
  ),
  anchor: call(
    'GET /v1/anchors/{id}',
    'Show an anchor',
    { id, linearizable: flag, timeout_ms: timeoutMs },
    anchor,
  ),
  anchor_create: call(
    'POST /v1/anchors',
    'Create an anchor; the same id creates it once',
    {
      id: optionalText,
      storage: v.string(),
      own_world: flag,
      world: v.string(),
      position: v.strictObject(position),
      metadata: v.exactOptional(metadata),
      timeout_ms: timeoutMs,
    },
    anchor,
  ),
  anchor_delete: call(
    'DELETE /v1/anchors/{id}',
    'Delete an anchor; cascade: with its transfers',
    { id, cascade: flag, timeout_ms: timeoutMs },
    deleted,
  ),
  transfers: stream(
    'GET /v1/transfers',
    'List the transfers, as this server sees them',
    { anchor: optionalText },
    transferRun,
  ),
  transfer: call('GET /v1/transfers/{id}', 'Show a transfer', { id, timeout_ms: timeoutMs }, transferRun),
  transfer_create: call(
    'POST /v1/transfers',
    'Create a transfer between two anchors; the same id creates it once',
    {
      id: optionalText,
      from: v.string(),
      to: v.string(),
      items: v.array(v.string()),
      rate: optionalNumber,
      leave_in_storage: optionalNumber,
      metadata: v.exactOptional(metadata),
      timeout_ms: timeoutMs,
    },
    v.object(transfer),
  ),
  transfer_delete: call(
    'DELETE /v1/transfers/{id}',
    'Delete a transfer; its anchors stay',
    { id, timeout_ms: timeoutMs },
    deleted,
  ),
  renames: stream(
    'GET /v1/renames',
    'List the renamed items, as this server sees them',
    {},
    v.object(rename),
  ),
  rename_create: call(
    'POST /v1/renames',
    'Rename an item in all storages; the same call again changes nothing',
    { from: v.string(), to: v.string(), merge: flag, timeout_ms: timeoutMs },
    /** Whether this server sees any such item, under either id. */
    v.object({ ...rename, found: v.boolean() }),
  ),
  rename_delete: call(
    'DELETE /v1/renames/{from}',
    'End a rename, which makes the former id a separate item again',
    { from: v.string(), timeout_ms: timeoutMs },
    v.object({ from: v.string(), deleted: v.boolean() }),
  ),
  upper_case: call(
    'GET /v1/upper-case',
    'Show whether upper-case item ids mean their lower-case forms, as this server sees it',
    {},
    v.object({ merged: v.boolean() }),
  ),
  upper_case_set: call(
    'POST /v1/upper-case',
    'Begin or end the merging of upper-case item ids into their lower-case forms',
    { merged: v.boolean(), timeout_ms: timeoutMs },
    v.object({ merged: v.boolean() }),
  ),
  raft: call('GET /v1/raft', 'Show the Raft group as this server sees it', {}, v.nullable(raft)),
  raft_ended: stream(
    'GET /v1/raft/ended',
    'List the Raft groups that ended because another one went on, with the files that hold their entries',
    {},
    v.object({
      group_id: v.string(),
      other_group_id: v.string(),
      ended_at_ms: v.number(),
      entries: v.number(),
      file: nullableText,
    }),
  ),
  raft_transfer: call(
    'POST /v1/raft/leadership',
    'Hand the leadership to another voter',
    { server_id: v.string(), timeout_ms: timeoutMs },
    raft,
  ),
  raft_confirm: call(
    'POST /v1/raft/confirmation',
    'Declare that the data directory of this server was not restored from an older copy',
    {},
    raft,
  ),
}
