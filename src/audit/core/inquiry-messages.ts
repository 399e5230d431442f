import { expectBoolean, expectBytes, expectString, expectTuple, expectUint } from '../../base/codec/expect.js'
import { MessageType } from '../../base/codec/message-type.js'
import type { WireTuple, WireValue } from '../../base/codec/wire-value.js'
import { MAX_KEY_LENGTH } from '../../state/model/limits.js'

/** The most ledger lines that one server sends to another. Encoding them takes a few milliseconds. */
export const MAX_LINES_ASKED = 2_000
/** The size limit of those lines. The oldest are left out beyond it. */
export const MAX_ANSWER_BYTES = 2 * 1024 * 1024

/** Inquiries travel as audit messages, under question numbers that servers of earlier versions ignore. */
const CLOCK = 16
const LEDGER = 17

export interface LedgerSearch {
  readonly item?: string | undefined
  readonly storage?: string | undefined
  readonly by?: string | undefined
  readonly sinceMs?: number | undefined
  readonly loose?: boolean | undefined
  readonly limit: number
}

/** A question that one message answers. */
export type Inquiry = { readonly type: 'clock' } | ({ readonly type: 'ledger' } & LedgerSearch)

export type Reply =
  | { readonly type: 'clock'; readonly wallMs: number }
  | {
      readonly type: 'ledger'
      /** The lines in the format of the ledger's files, or undefined if the server keeps no ledger. */
      readonly lines: Uint8Array | undefined
      readonly isTruncated: boolean
    }

export function inquiryToTuple(id: number, inquiry: Inquiry): WireTuple {
  if (inquiry.type === 'clock') return [MessageType.audit, id, CLOCK]
  const { by = null, item = null, limit, loose = false, sinceMs = 0, storage = null } = inquiry
  return [MessageType.audit, id, LEDGER, item, storage, by, Math.max(0, Math.floor(sinceMs)), loose, limit]
}

/** Undefined for any other audit message. @throws FrameError */
export function inquiryFromTuple(tuple: WireTuple): { id: number; inquiry: Inquiry } | undefined {
  if (tuple[2] !== CLOCK && tuple[2] !== LEDGER) return undefined
  const id = expectUint(tuple[1], 'inquiry.id')
  if (tuple[2] === CLOCK) return { id, inquiry: { type: 'clock' } }
  const [, , , item, storage, by, sinceMs, loose, limit] = expectTuple(tuple, 9, 'inquiry')
  const inquiry = {
    type: 'ledger',
    item: nameOf(item),
    storage: nameOf(storage),
    by: nameOf(by),
    sinceMs: expectUint(sinceMs, 'inquiry.since'),
    loose: expectBoolean(loose, 'inquiry.loose'),
    limit: Math.max(1, expectUint(limit, 'inquiry.limit', MAX_LINES_ASKED)),
  } as const
  return { id, inquiry }
}

export function replyToTuple(id: number, reply: Reply): WireTuple {
  return reply.type === 'clock'
    ? [MessageType.auditAnswer, id, CLOCK, Math.max(0, Math.floor(reply.wallMs))]
    : [MessageType.auditAnswer, id, LEDGER, reply.lines ?? null, reply.isTruncated]
}

/** Undefined for any other answer of an audit. @throws FrameError */
export function replyFromTuple(tuple: WireTuple): { id: number; reply: Reply } | undefined {
  if (tuple[2] !== CLOCK && tuple[2] !== LEDGER) return undefined
  const id = expectUint(tuple[1], 'reply.id')
  if (tuple[2] === CLOCK) return { id, reply: { type: 'clock', wallMs: expectUint(tuple[3], 'reply.time') } }
  const lines = tuple[3] === null ? undefined : expectBytes(tuple[3], MAX_ANSWER_BYTES, 'reply.lines')
  return { id, reply: { type: 'ledger', lines, isTruncated: expectBoolean(tuple[4], 'reply.truncated') } }
}

function nameOf(value: WireValue | undefined): string | undefined {
  return value === null ? undefined : expectString(value, MAX_KEY_LENGTH, 'inquiry.name')
}
