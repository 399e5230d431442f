import * as v from 'valibot'
import { VERDICTS } from '../../node/health/verdict.js'
import { call, stream } from '../route.js'
import { flag, nullableNumber, nullableText, quantity } from './fields.js'

const health = {
  verdict: v.picklist(VERDICTS),
  findings: v.array(
    v.object({
      check: v.string(),
      severity: v.picklist(['warning', 'failure']),
      message: v.string(),
      remedy: v.string(),
      /** The servers that have found this. In the texts, "this server" is the first of them. */
      found_on: v.optional(v.array(v.string())),
    }),
  ),
  /** Suggestions that have no part in the verdict. */
  advice: v.optional(v.array(v.object({ topic: v.string(), message: v.string(), remedy: v.string() }))),
  server_id: v.string(),
  cluster_id: v.string(),
  leader: nullableText,
  tier: v.picklist(['flat', 'core', 'edge']),
  servers: v.array(
    v.object({
      server_id: v.string(),
      self: v.boolean(),
      away: v.boolean(),
      keeper: v.optional(v.boolean()),
      loading: v.optional(v.boolean()),
      status: v.string(),
      version: v.string(),
      lag: v.nullable(v.object({ writes: v.number(), ms: v.number() })),
      clock_offset_ms: nullableNumber,
      out_of_reach: quantity,
      linked_with: v.nullable(v.array(v.string())),
    }),
  ),
  disk_free_bytes: nullableNumber,
  loop_delay_ms: v.number(),
  storages: nullableNumber,
  items: v.nullable(quantity),
  /** Items between two worlds, which `items` does not include. */
  in_transit: v.optional(v.nullable(quantity)),
}

/** The health of a server, and the process around it. */
export const healthRoutes = {
  health: call(
    'GET /v1/health',
    'Judge the health of this server and its mesh; with fresh, measure everything first and ask every server',
    { fresh: flag },
    v.object({
      ...health,
      /** With `fresh`: the count of items has not ended, so their figures are those of the previous count, if any. */
      is_counting: v.optional(v.boolean()),
      /** With `fresh`: the times before which this server's ledger has removed lines, or null if it keeps none. */
      history: v.optional(
        v.nullable(v.object({ players_since_ms: nullableNumber, machines_since_ms: nullableNumber })),
      ),
    }),
  ),
  overview: call(
    'GET /v1/overview',
    'Get the recent health of all servers, together with running totals of writes and operations',
    {},
    v.object({
      ...health,
      uptime_ms: v.number(),
      /** The save sessions of each server that reports them. At most ten of the failing ones are named. */
      sessions: v.optional(
        v.array(
          v.object({
            server_id: v.string(),
            players: v.number(),
            failing: v.number(),
            failing_scopes: v.array(v.string()),
          }),
        ),
      ),
      item_scales: v.array(v.tuple([v.string(), v.number()])),
      /** The live hubs, each with the edges that prefer it. A flat mesh has none. */
      hubs: v.array(v.object({ server_id: v.string(), edges: v.array(v.string()) })),
      writes: v.array(v.object({ server_id: v.string(), count: v.number() })),
      operations: v.array(v.object({ type: v.string(), outcome: v.string(), count: v.number() })),
    }),
  ),
  dashboard: call(
    'GET /v1/dashboard',
    'Get the address of the dashboard, with its token',
    {},
    v.object({ url: v.string() }),
  ),
  hand_over: stream(
    'POST /v1/hand-over',
    "Give this server's rights to the keepers; each line counts storages, and the last has the result",
    {},
    v.object({
      done: v.number(),
      total: v.number(),
      result: v.nullable(
        v.object({ handed_over: v.number(), kept_for_undo: v.number(), without_keeper: v.number() }),
      ),
    }),
  ),
  stop: call(
    'POST /v1/stop',
    'Ask this server to stop; it stays a member of the mesh',
    { keep_rights: flag },
    v.object({ server_id: v.string() }),
  ),
  stop_and_wait: call(
    'POST /v1/stop-and-wait',
    'Stop this server, and answer with the outcome once its journal is closed',
    { keep_rights: flag },
    v.object({
      hand_over_unfinished: v.boolean(),
      /** The server has kept rights because no keeper could take them. */
      kept_rights: v.optional(v.boolean()),
      /** The sessions whose last save is not stored, with the first thousand of their scopes, such as `player:steve`. */
      unsaved: v.optional(v.object({ count: v.number(), scopes: v.array(v.string()) })),
    }),
  ),
}
