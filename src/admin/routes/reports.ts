import * as v from 'valibot'
import { DEFAULT_AUDIT_TIMEOUT_MS } from '../../audit/mesh-auditor.js'
import { STANDINGS } from '../../base/model/standing.js'
import { call, stream } from '../route.js'
import {
  flag,
  itemFilter,
  nullableNumber,
  nullableText,
  optionalNumber,
  optionalText,
  quantity,
  timeout,
  timeoutMs,
} from './fields.js'

/** The longest timeout of an audit, which is slow on a large mesh. */
export const MAX_AUDIT_TIMEOUT_MS = 3_600_000

export const duplicate = v.object({
  storage: v.string(),
  world: nullableText,
  operation_id: v.string(),
  state: v.picklist(['reversing', 'reversed', 'unresolved']),
  attempts: v.array(
    v.object({
      server_id: v.string(),
      made_at_ms: nullableNumber,
      operation: v.string(),
      amount: v.nullable(quantity),
      taken_back: quantity,
    }),
  ),
})

const retiring = v.object({
  server_id: v.string(),
  phase: v.picklist(['fenced', 'taken']),
  waits_for: v.array(v.string()),
  problem: v.nullish(v.string()),
})

const relay = v.nullable(
  v.object({
    name: v.string(),
    connected: v.boolean(),
    problem: nullableText,
    store: v.nullish(
      v.object({
        for_ms: v.number(),
        identity: nullableText,
        loses_on_crash: nullableText,
        strong_keys: v.nullable(v.object({ revision: v.number(), epoch: v.number(), open: v.boolean() })),
      }),
    ),
  }),
)

const status = v.object({
  server_id: v.string(),
  cluster_id: v.string(),
  replica: v.string(),
  address: v.string(),
  durability: v.string(),
  journal: v.picklist(['ok', 'full', 'failed']),
  numbering_held: v.boolean(),
  strong_stopped: nullableText,
  strong_problem: nullableText,
  standing: v.exactOptional(v.picklist(STANDINGS)),
  copying: v.exactOptional(
    v.nullable(
      v.object({
        source: v.string(),
        phase: v.picklist(['receiving', 'checking', 'installing']),
        bytes: v.number(),
        total_bytes: v.number(),
      }),
    ),
  ),
  name_refused: nullableText,
  formers_wait_for: v.array(v.string()),
  freeing_waits_for: v.array(v.string()),
  retiring: v.array(retiring),
  written_elsewhere: v.array(v.string()),
  links: v.number(),
  backend: relay,
  second_backend: relay,
  swarm: relay,
  members: v.number(),
  nearly_full: v.array(v.object({ what: v.string(), used: v.number(), most: v.number() })),
  ledger_copies: v.exactOptional(
    v.nullable(
      v.object({
        reach_ms: v.number(),
        bytes: v.number(),
        max_bytes: v.number(),
        is_cut_by_size: v.boolean(),
      }),
    ),
  ),
  partitions: v.array(
    v.object({
      partition: v.string(),
      cells: v.number(),
      dormant_cells: v.optional(v.number()),
      entries: v.number(),
      version_vector: v.record(v.string(), v.number()),
      complete: v.boolean(),
      unnumbered: v.number(),
      checksum: v.number(),
    }),
  ),
  transfers: v.object({ owned: v.number(), moved: quantity }),
  uptime_ms: v.number(),
})

const member = v.object({
  server_id: v.string(),
  status: v.string(),
  reason: v.string(),
  for_ms: v.number(),
  silent_ms: nullableNumber,
  flaps: v.number(),
  role: v.string(),
  keeper: v.boolean(),
  loading: v.optional(v.boolean()),
  /** Of a dead server: false if its process is known to have ended, or if it is disposable. */
  may_play_on: v.optional(v.boolean()),
  /** Of a lasting server: true if it is away without a standing report, has returned empty, or has just been retired. */
  may_lack_disk: v.optional(v.boolean()),
  self: v.boolean(),
  linked: v.boolean(),
  address: v.string(),
  replica: v.string(),
  worlds: v.array(v.string()),
  version: v.string(),
})

const itemAudit = v.object({
  storage: v.string(),
  world: nullableText,
  /** Whether the items are in transit to the storage from another world. */
  in_transit: v.boolean(),
  item: v.string(),
  deposited: quantity,
  withdrawn: quantity,
  compensated: quantity,
  under_way: quantity,
  provisional: quantity,
  rights: quantity,
  quantity,
})

const overdrawnItem = v.object({
  ...itemAudit.entries,
  missing: quantity,
  withdrawn_by: v.array(v.object({ server_id: v.string(), replica: v.string(), withdrawn: quantity })),
})

const replicaPlace = { world: nullableText, replica: v.string() }

const serverAudit = {
  server_id: v.string(),
  state: v.picklist(['self', 'equal', 'differs', 'undecided', 'unreachable']),
  differences: v.array(
    v.object({
      ...replicaPlace,
      items: v.array(v.object({ storage: v.string(), item: v.string() })),
      others: v.number(),
    }),
  ),
  undecided: v.array(v.object(replicaPlace)),
  books: v.nullable(
    v.object({
      items: v.number(),
      wrong_count: v.number(),
      wrong: v.array(itemAudit),
      overdrawn_count: v.number(),
      overdrawn: v.array(overdrawnItem),
      altered: v.array(v.object(replicaPlace)),
      forgeries: v.array(
        v.object({
          ...replicaPlace,
          state: v.picklist(['differs', 'refetched', 'unsigned']),
          number: v.number(),
          carriers: v.array(v.string()),
        }),
      ),
    }),
  ),
}

const ledgerGap = {
  type: v.literal('gap'),
  time_ms: v.number(),
  since_ms: v.optional(nullableNumber),
  reason: v.string(),
  missing: nullableNumber,
}

export const ledgerLine = {
  type: v.picklist(['deposit', 'withdraw', 'settlement']),
  time_ms: v.number(),
  storage: v.string(),
  world: nullableText,
  item: v.string(),
  amount: quantity,
  by: nullableText,
  operator: v.nullish(v.string()),
  operation_id: nullableText,
  withdrawal_id: nullableText,
  kind: nullableText,
  group: v.number(),
  outcome: v.string(),
  code: nullableText,
  undoes: v.nullish(v.object({ by: nullableText, time_ms: v.number() })),
  scopes: v.nullish(v.array(v.string())),
  marks: v.nullish(v.array(v.string())),
  partners: v.nullish(v.array(v.string())),
}

const period = v.object({ since_ms: v.number(), until_ms: v.nullish(v.number()) })

const ledgerSource = v.object({
  server_id: v.string(),
  state: v.picklist(['answered', 'truncated', 'no-ledger', 'unreachable', 'silent', 'gone']),
  error: v.nullish(v.string()),
  kept_since_ms: v.nullish(v.number()),
  stopped_at_ms: v.nullish(v.number()),
  copied_by: v.nullish(v.array(v.string())),
  missing: v.nullish(v.array(period)),
  lacks_machines: v.nullish(v.boolean()),
  lacks_worlds: v.nullish(v.array(v.string())),
})

const shortfalls = v.array(
  v.object({ server_id: v.string(), cause: v.string(), period: v.nullish(period), message: v.string() }),
)

/** Which end of the sums comes first: the largest net deposit, or the largest net withdrawal. */
export const SUM_ORDERS = ['deposits', 'withdrawals'] as const

const ledgerFilter = {
  item: optionalText,
  pattern: optionalText,
  storage: optionalText,
  /** The world of that storage. Without it, the shared one is meant. */
  world: optionalText,
  by: optionalText,
  since_ms: optionalNumber,
  until_ms: optionalNumber,
  loose: flag,
  /** With `loose`, these take `by` and `item` letter for letter, and the item without its variants. */
  exact_by: flag,
  exact_item: flag,
  limit: optionalNumber,
}

const watched = v.variant('type', [
  v.object({ type: v.literal('watching'), server_id: v.string() }),
  v.object({
    type: v.literal('change'),
    storage: v.string(),
    world: nullableText,
    item: v.string(),
    quantity,
  }),
  v.object({
    type: v.literal('event'),
    event_id: v.string(),
    event_type: v.string(),
    entity_type: v.string(),
    entity_id: v.string(),
    origin: v.string(),
    timestamp_ms: v.number(),
    payload_base64: v.string(),
  }),
  v.object({ type: v.literal('link_up'), server_id: v.string(), address: v.string() }),
  v.object({ type: v.literal('link_down'), server_id: v.string(), reason: v.string() }),
  v.object({
    type: v.literal('link_refused'),
    peer: v.string(),
    reason: v.string(),
    detail: v.string(),
    by: v.picklist(['local', 'remote']),
  }),
  v.object({ type: v.literal('incarnation'), replica: v.string(), before: v.string() }),
  v.object({ type: v.literal('journal'), status: v.string(), error: nullableText }),
  v.object({
    type: v.literal('mismatch'),
    server_id: v.string(),
    partition: v.string(),
    replica: v.string(),
  }),
])

/** What a server reports about itself and its mesh. */
export const reportRoutes = {
  status: call('GET /v1/status', 'Show the status of this server', {}, status),
  members: stream('GET /v1/members', 'List the servers of the mesh, as this one sees them', {}, member),
  members_release: call(
    'POST /v1/members/{server_id}/release',
    'Release the name of a server whose key is lost',
    { server_id: v.string() },
    v.object({ server_id: v.string(), released: v.boolean() }),
  ),
  members_retire: call(
    'POST /v1/members/retire',
    'Retire servers that are gone for good',
    { server_ids: v.array(v.string()), timeout_ms: timeoutMs },
    v.object({ retiring: v.array(retiring) }),
  ),
  saves_dismiss: call(
    'POST /v1/saves/dismiss',
    "Forget this server's reports of lost or doubled items, and get them",
    {},
    v.object({ reports: v.array(v.string()), omitted: v.number() }),
  ),
  saves: stream(
    'GET /v1/saves/unreconciled',
    'List the saves that only this server can reconcile',
    {},
    v.object({
      kind: v.picklist(['player', 'world']),
      id: v.string(),
      is_open: v.boolean(),
      /** Set if a game in another process has the session open, and a departure cannot make it close that. */
      stays_open: v.optional(v.boolean()),
      /** Whether its stored save may lack moves that only this server can undo. Version 0.10.0 does not say. */
      has_moves: v.optional(v.boolean()),
    }),
  ),
  saves_reconcile: call(
    'POST /v1/saves/reconcile',
    "Open and close the saves that only this server can reconcile, with the game's lent function, for at most ten seconds",
    {},
    v.object({
      /** What to do about the saves that remain, if more time is not enough. */
      remedy: v.optional(v.string()),
    }),
  ),
  leave: call(
    'POST /v1/leave',
    'Take this server out of the mesh for good. With a save whose moves it cannot undo, it stops without leaving, unless give_up_saves is set',
    { give_up_saves: v.optional(v.boolean()) },
    v.object({
      server_id: v.string(),
      left: v.boolean(),
      lost_lines: v.optional(v.string()),
      /** How many saves only this server could have reconciled, if any. */
      unreconciled_saves: v.optional(v.number()),
    }),
  ),
  members_take_over: call(
    'POST /v1/members/take-over',
    'Declare that no other process uses the name of this server',
    {},
    v.object({ server_id: v.string(), taken_over: v.array(v.string()) }),
  ),
  audit: stream('GET /v1/audit/items', 'Show the sums of every item, as this server has them', {}, itemAudit),
  audit_mesh: stream(
    'GET /v1/audit/mesh',
    'Compare all servers with this one and check their sums',
    { timeout_ms: timeout(MAX_AUDIT_TIMEOUT_MS, DEFAULT_AUDIT_TIMEOUT_MS) },
    v.variant('type', [
      v.object({ type: v.literal('progress'), done: v.number(), total: v.number() }),
      v.object({ type: v.literal('server'), ...serverAudit }),
      v.object({
        type: v.literal('outcome'),
        outcome: v.picklist(['balanced', 'mismatch', 'incomplete']),
        other_groups: v.array(v.object({ server_id: v.string(), group_id: v.string() })),
        duplicates: v.optional(v.array(duplicate)),
        in_transit: v.optional(quantity),
      }),
    ]),
  ),
  ledger: stream(
    'GET /v1/ledger',
    'List the operations on this server; with follow, keep streaming new ones',
    { ...ledgerFilter, follow: flag, deals: flag },
    v.variant('type', [v.object(ledgerGap), v.object(ledgerLine)]),
  ),
  ledger_mesh: call(
    'GET /v1/ledger/mesh',
    'Search the ledgers of all servers, and merge the newest operations by time',
    { ...ledgerFilter, before: optionalText, deals: flag, timeout_ms: timeoutMs },
    v.object({
      entries: v.array(
        v.variant('type', [
          v.object({ ...ledgerGap, server_id: v.string() }),
          v.object({ ...ledgerLine, server_id: v.string() }),
        ]),
      ),
      servers: v.array(ledgerSource),
      shortfalls,
      next: v.optional(nullableText),
    }),
  ),
  ledger_sums: call(
    'GET /v1/ledger/sums',
    'Add up the ledgers of all servers for each item; group_by adds `by` or `player`, `storage`, or a list like `by,storage`',
    {
      ...ledgerFilter,
      group_by: optionalText,
      order: v.exactOptional(v.picklist(SUM_ORDERS)),
      offset: optionalNumber,
      timeout_ms: timeoutMs,
    },
    v.object({
      sums: v.array(
        v.object({
          by: nullableText,
          storage: nullableText,
          world: nullableText,
          item: v.string(),
          deposited: quantity,
          withdrawn: quantity,
          net: quantity,
        }),
      ),
      total: v.number(),
      gaps: v.number(),
      servers: v.array(ledgerSource),
      shortfalls,
    }),
  ),
  duplicates: stream(
    'GET /v1/duplicates',
    'List the operations that took effect more than once',
    {},
    duplicate,
  ),
  duplicate_resolve: call(
    'POST /v1/duplicates/resolutions',
    'Declare a duplicate dealt with; no quantity changes',
    { storage: v.string(), world: optionalText, operation_id: v.string() },
    v.object({ storage: v.string(), world: nullableText, operation_id: v.string(), resolved: v.boolean() }),
  ),
  watch: stream(
    'GET /v1/watch',
    'Follow quantities, events and links as they change',
    { storage: optionalText, ...itemFilter },
    watched,
  ),
}
