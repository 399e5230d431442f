import {
  expectArray,
  expectBoolean,
  expectBytes,
  expectString,
  expectTuple,
  expectUint,
} from '../../base/codec/expect.js'
import { MessageType } from '../../base/codec/message-type.js'
import type { WireTuple, WireValue } from '../../base/codec/wire-value.js'
import { FrameError } from '../../base/model/errors.js'
import type { LedgerFilter, LedgerGroup, LedgerSum } from '../../durable/ledger/entry.js'
import {
  batchFromWire,
  batchToWire,
  heldFromWire,
  heldToWire,
  type LineBatch,
  ownRunsFromWire,
  ownRunsToWire,
  rangesFromWire,
  rangesToWire,
  spansFromWire,
  spansToWire,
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
import { cutFromWire, cutToWire, type LedgerCut } from './unsettled.js'

/** Inquiries travel as audit messages, under question numbers that servers of earlier versions ignore. */
const CLOCK = 16
const LEDGER = 17
const HEALTH = 18
const CUT = 19
const PASS = 20
const FAILED = 21
const SAVE = 22
const MAX_ERROR_LENGTH = 1_000
const GROUPS: readonly LedgerGroup[] = ['by', 'item', 'storage']

/** A question that one message answers. */
export type Inquiry =
  | { readonly type: 'clock' }
  /** Asks whether the server has a session of that save, or moves of it that are not final. */
  | { readonly type: 'save'; readonly scope: string }
  /** A routine question is repeated every few seconds, and content with the latest measurements. */
  | { readonly type: 'health'; readonly isRoutine?: boolean }
  | ({ readonly type: 'ledger' } & LedgerSearch)
  /** The planners of version 0.5 and earlier know no scopes. */
  | ({ readonly type: 'cut'; readonly knowsScopes: boolean } & LedgerFilter)
  /** Without a batch, it only asks what the keeper holds. */
  | { readonly type: 'pass'; readonly batch: LineBatch | undefined }

export interface HealthAnswer {
  /** What the server's own health checks have found, as JSON. */
  readonly findings: string
  /** Its save sessions, as JSON. Earlier versions omit and ignore it. */
  readonly sessions?: string
}

export type Reply =
  /** `held` is undefined if the server keeps no copies. */
  | { readonly type: 'pass'; readonly held: readonly HeldRun[] | undefined }
  | ({ readonly type: 'cut' } & LedgerCut)
  | { readonly type: 'clock'; readonly wallMs: number }
  | ({ readonly type: 'health' } & HealthAnswer)
  | { readonly type: 'save'; readonly isBusy: boolean }
  | LedgerReply
  | FailedReply

export function inquiryToTuple(id: number, inquiry: Inquiry): WireTuple {
  if (inquiry.type === 'clock') return [MessageType.audit, id, CLOCK]
  if (inquiry.type === 'save') return [MessageType.audit, id, SAVE, inquiry.scope]
  if (inquiry.type === 'health') return [MessageType.audit, id, HEALTH, ...(inquiry.isRoutine ? [true] : [])]
  if (inquiry.type === 'pass')
    return [MessageType.audit, id, PASS, inquiry.batch ? batchToWire(inquiry.batch) : null]
  const { by = null, item = null, loose = false, sinceMs = 0, storage = null, untilMs } = inquiry
  if (inquiry.type === 'cut')
    return [
      MessageType.audit,
      id,
      CUT,
      item,
      storage,
      by,
      timeToWire(sinceMs),
      timeToWire(untilMs),
      loose,
      ...(inquiry.knowsScopes ? [true] : []),
    ]
  const { before = null, groupBy, limit, scope = null, withUndos = false } = inquiry
  // Earlier versions refuse a further group, and their lines have no player besides the actor.
  const isByPlayer = groupBy?.includes('player') === true
  const known = groupBy && new Set(groupBy.map((group) => GROUPS.indexOf(group === 'player' ? 'by' : group)))
  const { deals, definitions, pattern, ranges, withSpans } = inquiry
  const later = [
    scope,
    isByPlayer,
    SPANS_ASKED.indexOf(withSpans),
    ranges ? rangesToWire(ranges) : null,
    definitions ? [...definitions] : null,
    ...(pattern === undefined && !deals ? [] : [pattern ?? null]),
    ...(deals ? [true] : []),
  ]
  const scoped = later.some(Boolean) ? later : []
  const added = [timeToWire(untilMs), withUndos, before, known ? [...known] : null, ...scoped]
  return [MessageType.audit, id, LEDGER, item, storage, by, timeToWire(sinceMs), loose, limit, ...added]
}

/** Undefined for any other audit message. @throws FrameError */
export function inquiryFromTuple(tuple: WireTuple): { id: number; inquiry: Inquiry } | undefined {
  if (tuple[2] === HEALTH)
    return {
      id: expectUint(tuple[1], 'inquiry.id'),
      inquiry: { type: 'health', ...(tuple[3] === true && { isRoutine: true }) },
    }
  if (tuple[2] === PASS) {
    const batch = tuple[3] === null ? undefined : batchFromWire(tuple[3])
    return { id: expectUint(tuple[1], 'inquiry.id'), inquiry: { type: 'pass', batch } }
  }
  if (tuple[2] === SAVE) {
    const scope = expectString(tuple[3], MAX_KEY_LENGTH, 'inquiry.scope')
    return { id: expectUint(tuple[1], 'inquiry.id'), inquiry: { type: 'save', scope } }
  }
  if (tuple[2] === CUT) return { id: expectUint(tuple[1], 'inquiry.id'), inquiry: cutInquiryOf(tuple) }
  if (tuple[2] !== CLOCK && tuple[2] !== LEDGER) return undefined
  const id = expectUint(tuple[1], 'inquiry.id')
  if (tuple[2] === CLOCK) return { id, inquiry: { type: 'clock' } }
  const [, , , item, storage, by, sinceMs, loose, limit] = expectTuple(tuple, 9, 'inquiry')
  const [untilMs = null, withUndos = false, before = null, groups = null] = tuple.slice(9)
  const [scope = null, isByPlayer = false, spans = 0, ranges = null, definitions = null] = tuple.slice(13)
  const groupBy =
    groups === null ? undefined : expectArray(groups, GROUPS.length, 'inquiry.groups').map(groupOf)
  const inquiry = {
    type: 'ledger',
    item: nameOf(item),
    storage: nameOf(storage),
    by: nameOf(by),
    sinceMs: expectUint(sinceMs, 'inquiry.since'),
    loose: expectBoolean(loose, 'inquiry.loose'),
    limit: Math.max(1, expectUint(limit, 'inquiry.limit', MAX_LINES_ASKED)),
    untilMs: numberOf(untilMs),
    withUndos: expectBoolean(withUndos, 'inquiry.undos'),
    before: numberOf(before),
    groupBy: groupBy?.map((group) => (group === 'by' && isByPlayer === true ? 'player' : group)),
    scope: nameOf(scope),
    pattern: nameOf(tuple[18] ?? null),
    ...(tuple[19] === true && { deals: true }),
    withSpans: SPANS_ASKED[expectUint(spans, 'inquiry.spans')],
    ranges: ranges === null ? undefined : rangesFromWire(ranges),
    definitions:
      definitions === null
        ? undefined
        : expectArray(definitions, MAX_DEFINITIONS_ASKED, 'inquiry.definitions').map(
            (hash) => nameOf(hash) ?? '',
          ),
  } as const
  return { id, inquiry }
}

function cutInquiryOf(tuple: WireTuple): Inquiry {
  const [, , , item, storage, by, sinceMs, untilMs, loose, knowsScopes] = expectTuple(tuple, 9, 'inquiry')
  const names = { item: nameOf(item), storage: nameOf(storage), by: nameOf(by) }
  return {
    type: 'cut',
    knowsScopes: knowsScopes === true,
    ...names,
    sinceMs: numberOf(sinceMs),
    untilMs: numberOf(untilMs),
    loose: expectBoolean(loose, 'inquiry.loose'),
  }
}

export function replyToTuple(id: number, reply: Reply): WireTuple {
  if (reply.type === 'health')
    return [MessageType.auditAnswer, id, HEALTH, reply.findings, ...(reply.sessions ? [reply.sessions] : [])]
  if (reply.type === 'pass')
    return [MessageType.auditAnswer, id, PASS, reply.held ? heldToWire(reply.held) : null]
  if (reply.type === 'failed')
    return [MessageType.auditAnswer, id, FAILED, reply.error.slice(0, MAX_ERROR_LENGTH)]
  if (reply.type === 'save') return [MessageType.auditAnswer, id, SAVE, reply.isBusy]
  if (reply.type === 'cut') return [MessageType.auditAnswer, id, CUT, ...cutToWire(reply)]
  return reply.type === 'clock'
    ? [MessageType.auditAnswer, id, CLOCK, Math.max(0, Math.floor(reply.wallMs))]
    : [
        MessageType.auditAnswer,
        id,
        LEDGER,
        reply.lines ?? null,
        reply.isTruncated,
        detailsToWire(reply.details),
      ]
}

/** Undefined for any other answer of an audit. @throws FrameError */
export function replyFromTuple(tuple: WireTuple): { id: number; reply: Reply } | undefined {
  if (tuple[2] === HEALTH) {
    const findings = expectString(tuple[3], MAX_ANSWER_BYTES, 'reply.findings')
    const sessions = tuple.length > 4 && expectString(tuple[4], MAX_ANSWER_BYTES, 'reply.sessions')
    return {
      id: expectUint(tuple[1], 'reply.id'),
      reply: { type: 'health', findings, ...(sessions && { sessions }) },
    }
  }
  if (tuple[2] === PASS) {
    const held = tuple[3] === null ? undefined : heldFromWire(tuple[3])
    return { id: expectUint(tuple[1], 'reply.id'), reply: { type: 'pass', held } }
  }
  if (tuple[2] === SAVE)
    return { id: expectUint(tuple[1], 'reply.id'), reply: { type: 'save', isBusy: tuple[3] !== false } }
  if (tuple[2] === FAILED) {
    const error = expectString(tuple[3], MAX_ERROR_LENGTH, 'reply.error')
    return { id: expectUint(tuple[1], 'reply.id'), reply: { type: 'failed', error } }
  }
  if (tuple[2] === CUT)
    return { id: expectUint(tuple[1], 'reply.id'), reply: { type: 'cut', ...cutFromWire(tuple.slice(3)) } }
  if (tuple[2] !== CLOCK && tuple[2] !== LEDGER) return undefined
  const id = expectUint(tuple[1], 'reply.id')
  if (tuple[2] === CLOCK) return { id, reply: { type: 'clock', wallMs: expectUint(tuple[3], 'reply.time') } }
  const lines = tuple[3] === null ? undefined : expectBytes(tuple[3], MAX_ANSWER_BYTES, 'reply.lines')
  const isTruncated = expectBoolean(tuple[4], 'reply.truncated')
  return { id, reply: { type: 'ledger', lines, isTruncated, details: detailsOf(tuple[5] ?? null) } }
}

function detailsToWire(details: LedgerDetails | undefined): WireValue {
  if (!details) return null
  const { copies = [], gaps, hasOlder, hasScopes, keptSinceMs, positions, runs } = details
  const sums = details.sums.map(({ by = null, deposited, item, storage = null, withdrawn, world = null }) => [
    by,
    storage,
    world,
    item,
    String(deposited),
    String(withdrawn),
  ])
  const spans = runs ? [ownRunsToWire(runs), spansToWire(copies), timeToWire(details.copiesSinceMs)] : []
  return [[...positions], hasOlder, timeToWire(keptSinceMs), sums, gaps, hasScopes, ...spans]
}

function detailsOf(value: WireValue): LedgerDetails | undefined {
  if (value === null) return undefined
  const [positions, hasOlder, keptSinceMs, sums, gaps, hasScopes, runs, copies, copiesSinceMs = null] =
    expectTuple(value, 5, 'reply.details')
  return {
    positions: expectArray(positions, MAX_LINES_ASKED, 'reply.positions').map((each) =>
      expectUint(each, 'reply.position'),
    ),
    hasOlder: expectBoolean(hasOlder, 'reply.older'),
    keptSinceMs: numberOf(keptSinceMs),
    sums: expectArray(sums, MAX_SUMS_SENT, 'reply.sums').map(sumOf),
    gaps: expectUint(gaps, 'reply.gaps'),
    hasScopes: hasScopes === true,
    ...(runs !== undefined && { runs: ownRunsFromWire(runs), copies: spansFromWire(copies) }),
    ...(copiesSinceMs !== null && { copiesSinceMs: numberOf(copiesSinceMs) }),
  }
}

function sumOf(value: WireValue): Omit<LedgerSum, 'net'> {
  const [by, storage, world, item, deposited, withdrawn] = expectTuple(value, 6, 'reply.sum')
  return {
    by: nameOf(by),
    storage: nameOf(storage),
    world: nameOf(world),
    item: expectString(item, MAX_KEY_LENGTH, 'reply.item'),
    deposited: integerOf(deposited),
    withdrawn: integerOf(withdrawn),
  }
}

function integerOf(value: WireValue | undefined): bigint {
  if (typeof value === 'string' && /^-?\d{1,200}$/.test(value)) return BigInt(value)
  throw new FrameError('reply.sum: a decimal integer expected')
}

function groupOf(value: WireValue): LedgerGroup {
  return GROUPS[expectUint(value, 'inquiry.group', GROUPS.length - 1)]!
}

function timeToWire(timeMs: number | undefined): number | null {
  return timeMs === undefined ? null : Math.min(Number.MAX_SAFE_INTEGER, Math.max(0, Math.floor(timeMs)))
}

function numberOf(value: WireValue | undefined): number | undefined {
  return value === null ? undefined : expectUint(value, 'inquiry.number')
}

function nameOf(value: WireValue | undefined): string | undefined {
  return value === null ? undefined : expectString(value, MAX_KEY_LENGTH, 'inquiry.name')
}
