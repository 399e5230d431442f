import { expectTuple, expectUint } from '../../base/codec/expect.js'
import * as field from '../../base/codec/fields.js'
import { record, sequence, union, variant } from '../../base/codec/layouts.js'
import { MessageType } from '../../base/codec/message-type.js'
import type { WireTuple, WireValue } from '../../base/codec/wire-value.js'
import { FrameError } from '../../base/model/errors.js'
import type { LedgerFilter, LedgerGroup, LedgerSum } from '../../durable/ledger/entry.js'
import {
  HELD_RUNS,
  LINE_BATCH,
  type LineBatch,
  OWN_RUNS,
  RUN_RANGES,
  SPANS,
} from '../../history/core/copy-messages.js'
import type { HeldRun } from '../../history/core/passing.js'
import {
  type FailedReply,
  type LedgerDetails,
  type LedgerReply,
  type LedgerSearch,
  MAX_ANSWER_BYTES,
  MAX_DEFINITIONS_ASKED,
  MAX_LINES_ASKED,
  MAX_SUMS_SENT,
  SPANS_ASKED,
} from '../../history/core/search.js'
import { MAX_KEY_LENGTH } from '../../state/model/limits.js'
import { LEDGER_CUT, type LedgerCut } from './unsettled.js'

/** Inquiries travel as audit messages, under question numbers of their own. */
const CLOCK = 16
const LEDGER = 17
const HEALTH = 18
const CUT = 19
const PASS = 20
const FAILED = 21
const SAVE = 22
const PASS_COMPRESSED = 23
const SYNC = 24
const TRANSFERS = 25
/** The most transfers that one question is about. */
export const MAX_TRANSFERS_ASKED = 200
const MAX_ERROR_LENGTH = 1_000
const GROUPS: readonly LedgerGroup[] = ['by', 'item', 'storage']

/** How a transfer or a container transfer fares on the server that runs it. */
export interface RunReport {
  readonly transferId: string
  readonly state: string
  readonly moved: bigint
  /** What a container has thrown. */
  readonly error?: string | undefined
}

/** A question that one message answers. */
export type Inquiry =
  | { readonly type: 'clock' }
  /** It is answered once a write to the server's disk is durable, and not at all by a server without one. */
  | { readonly type: 'sync' }
  /** Asks whether the server has a session of that save, or moves of it that are not final. */
  | { readonly type: 'save'; readonly scope: string }
  /** Asks about those of the transfers and container transfers that the server runs. */
  | { readonly type: 'transfers'; readonly ids: readonly string[] }
  /** A routine question is repeated every few seconds, and content with the latest measurements. */
  | { readonly type: 'health'; readonly isRoutine?: boolean }
  | ({ readonly type: 'ledger' } & LedgerSearch)
  /** `knowsScopes` is always true. A server of 0.10.0 may not answer without it. */
  | ({ readonly type: 'cut'; readonly knowsScopes: boolean } & LedgerFilter)
  /** Without a batch, it only asks what the keeper holds. */
  | { readonly type: 'pass'; readonly batch: LineBatch | undefined }
  /** It is answered as `pass` is. */
  | { readonly type: 'pass-compressed'; readonly batch: LineBatch }

export interface HealthAnswer {
  /** What the server's own health checks have found, as JSON. */
  readonly findings: string
  /** Its save sessions, as JSON. */
  readonly sessions?: string
}

export type Reply =
  /** `held` is undefined if the server keeps no copies. */
  | { readonly type: 'pass'; readonly held: readonly HeldRun[] | undefined }
  | ({ readonly type: 'cut' } & LedgerCut)
  | { readonly type: 'clock'; readonly wallMs: number }
  | { readonly type: 'sync' }
  | ({ readonly type: 'health' } & HealthAnswer)
  | { readonly type: 'save'; readonly isBusy: boolean }
  | { readonly type: 'transfers'; readonly runs: readonly RunReport[] }
  | LedgerReply
  | FailedReply

const NAME = field.nullable(field.string('inquiry.name', MAX_KEY_LENGTH))
const TIME = field.nullable(timeBound('inquiry.number'))
const LOOSE = field.defaulted(field.boolean('inquiry.loose'), false)
const GROUP_LIST = field.list('inquiry.groups', GROUPS.length, field.choice('inquiry.group', GROUPS))
const HASH: field.Field<string> = field.plain((element) => NAME.read(element) ?? '')
const SPANS_WANTED: field.Field<LedgerSearch['withSpans']> = {
  write: (spans) => SPANS_ASKED.indexOf(spans),
  read: (element) => SPANS_ASKED[expectUint(element, 'inquiry.spans')],
}

const SEARCH = record<Omit<LedgerSearch, 'itemAliases' | 'matchesItem'> & { isByPlayer: boolean }>(
  'inquiry',
  {
    item: NAME,
    storage: NAME,
    by: NAME,
    sinceMs: field.defaulted(timeBound('inquiry.since'), 0),
    loose: LOOSE,
    limit: field.plain((element) => Math.max(1, expectUint(element, 'inquiry.limit', MAX_LINES_ASKED))),
    untilMs: field.added(TIME, null),
    withUndos: field.added(field.defaulted(field.boolean('inquiry.undos'), false), false),
    before: field.added(field.nullable(field.uint('inquiry.number')), null),
    groupBy: field.added(field.nullable(GROUP_LIST), null),
    scope: field.added(NAME, null),
    isByPlayer: field.FLAG,
    withSpans: field.added(SPANS_WANTED, 0),
    ranges: field.added(field.nullable(RUN_RANGES), null),
    definitions: field.added(
      field.nullable(field.list('inquiry.definitions', MAX_DEFINITIONS_ASKED, HASH)),
      null,
    ),
    pattern: { ...field.added(NAME, null), omitsLastNull: true },
    deals: field.TRAILING_FLAG,
    world: { ...field.added(NAME, null), omitsLastNull: true, omitsUndefined: true },
    exactBy: field.TRAILING_FLAG,
    exactItem: field.TRAILING_FLAG,
  },
)
/** The fields of a search from `scope` on are sent only if one of them is set. */
const SCOPE_POSITION = 10

type CutFilter = Pick<LedgerFilter, 'item' | 'storage' | 'by' | 'sinceMs' | 'untilMs' | 'loose'>

const CUT_INQUIRY = record<CutFilter & { knowsScopes: boolean }>('inquiry', {
  item: NAME,
  storage: NAME,
  by: NAME,
  sinceMs: field.defaulted(TIME, 0),
  untilMs: TIME,
  loose: LOOSE,
  knowsScopes: { ...field.TRAILING_FLAG, read: field.FLAG.read },
})

const INQUIRY = union<Inquiry>({
  clock: variant(CLOCK, {}),
  sync: variant(SYNC, {}),
  ledger: { code: LEDGER, write: writeSearch, read: readSearch },
  health: variant(HEALTH, { isRoutine: field.TRAILING_FLAG }),
  cut: { code: CUT, ...CUT_INQUIRY },
  pass: variant(PASS, { batch: field.nullable(LINE_BATCH) }),
  'pass-compressed': variant(PASS_COMPRESSED, { batch: LINE_BATCH }),
  save: variant(SAVE, { scope: field.string('inquiry.scope', MAX_KEY_LENGTH) }),
  transfers: variant(TRANSFERS, {
    ids: field.list('inquiry.ids', MAX_TRANSFERS_ASKED, field.string('inquiry.id', MAX_KEY_LENGTH)),
  }),
})

const AMOUNT: field.Field<bigint> = {
  write: String,
  read(element) {
    if (typeof element === 'string' && /^-?\d{1,200}$/.test(element)) return BigInt(element)
    throw new FrameError('reply.sum: a decimal integer expected')
  },
}

const SUM = record<Omit<LedgerSum, 'net'>>('reply.sum', {
  by: NAME,
  storage: NAME,
  world: NAME,
  item: field.string('reply.item', MAX_KEY_LENGTH),
  deposited: AMOUNT,
  withdrawn: AMOUNT,
})

const DETAILS = record<Omit<LedgerDetails, 'runs' | 'copies' | 'copiesSinceMs'>>('reply.details', {
  positions: field.list('reply.positions', MAX_LINES_ASKED, field.uint('reply.position')),
  hasOlder: field.boolean('reply.older'),
  keptSinceMs: TIME,
  sums: field.list('reply.sums', MAX_SUMS_SENT, SUM),
  gaps: field.uint('reply.gaps'),
  hasScopes: field.FLAG,
})

/** These fields follow the other details if the search has asked for spans. */
const SPAN_DETAILS = sequence<Pick<LedgerDetails, 'runs' | 'copies' | 'copiesSinceMs'>>({
  runs: field.defaulted(OWN_RUNS, []),
  copies: field.defaulted(SPANS, []),
  copiesSinceMs: field.added(field.optional(TIME), null),
})
const RUNS_POSITION = 6

const ERROR = field.fitted(field.string('reply.error', MAX_ERROR_LENGTH), (text) =>
  text.slice(0, MAX_ERROR_LENGTH),
)

const RUN = record<RunReport>('reply.run', {
  transferId: field.string('reply.id', MAX_KEY_LENGTH),
  state: field.string('reply.state', MAX_KEY_LENGTH),
  moved: AMOUNT,
  error: field.trailing(ERROR),
})

const REPLY = union<Reply>({
  clock: variant(CLOCK, { wallMs: field.time('reply.time') }),
  sync: variant(SYNC, {}),
  ledger: variant(LEDGER, {
    lines: field.nullable(field.bytes('reply.lines', MAX_ANSWER_BYTES)),
    isTruncated: field.boolean('reply.truncated'),
    details: field.added(field.nullable({ write: writeDetails, read: readDetails }), null),
  }),
  health: variant(HEALTH, {
    findings: field.string('reply.findings', MAX_ANSWER_BYTES),
    sessions: field.trailing(field.string('reply.sessions', MAX_ANSWER_BYTES)),
  }),
  cut: variant(CUT, LEDGER_CUT),
  pass: variant(PASS, { held: field.nullable(HELD_RUNS) }),
  failed: variant(FAILED, { error: ERROR }),
  transfers: variant(TRANSFERS, { runs: field.list('reply.runs', MAX_TRANSFERS_ASKED, RUN) }),
  save: variant(SAVE, { isBusy: field.plain((element) => element !== false) }),
})

export function inquiryToTuple(id: number, inquiry: Inquiry): WireTuple {
  return [MessageType.audit, id, ...INQUIRY.write(inquiry)]
}

/** Undefined for any other audit message. @throws FrameError */
export function inquiryFromTuple(tuple: WireTuple): { id: number; inquiry: Inquiry } | undefined {
  const inquiry = INQUIRY.read(tuple, 2)
  return inquiry && { id: expectUint(tuple[1], 'inquiry.id'), inquiry }
}

export function replyToTuple(id: number, reply: Reply): WireTuple {
  return [MessageType.auditAnswer, id, ...REPLY.write(reply)]
}

/** Undefined for any other answer of an audit. @throws FrameError */
export function replyFromTuple(tuple: WireTuple): { id: number; reply: Reply } | undefined {
  const reply = REPLY.read(tuple, 2)
  return reply && { id: expectUint(tuple[1], 'reply.id'), reply }
}

/** The group 'player' has no code of its own on the wire, and is sent as 'by' with a flag. */
function writeSearch({ groupBy, ...search }: LedgerSearch): WireValue[] {
  const elements = SEARCH.write({
    ...search,
    groupBy: groupBy && [...new Set(groupBy.map((group) => (group === 'player' ? 'by' : group)))],
    isByPlayer: groupBy?.includes('player') === true,
  })
  const isExtended = search.world !== undefined || elements.slice(SCOPE_POSITION).some(Boolean)
  return isExtended ? elements : elements.slice(0, SCOPE_POSITION)
}

function readSearch(tuple: WireTuple, start?: number): LedgerSearch {
  const { groupBy, isByPlayer, ...search } = SEARCH.read(tuple, start)
  return { ...search, groupBy: groupBy?.map((group) => (group === 'by' && isByPlayer ? 'player' : group)) }
}

function writeDetails(details: LedgerDetails): WireValue {
  return [...DETAILS.write(details), ...(details.runs ? SPAN_DETAILS.write(details) : [])]
}

function readDetails(element: WireValue | undefined): LedgerDetails {
  const spans = expectTuple(element, 0, 'reply.details').slice(RUNS_POSITION)
  return { ...DETAILS.read(element), ...(spans.length > 0 && SPAN_DETAILS.read(spans)) }
}

/** A bound of a period may be infinite, which the receiver would refuse. */
function timeBound(name: string): field.Field<number> {
  return field.fitted(field.time(name), (timeMs) => Math.min(timeMs, Number.MAX_SAFE_INTEGER))
}
