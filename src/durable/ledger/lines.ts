import { crc32 } from 'node:zlib'
import type { LedgerEntry, LedgerGap, LedgerLine } from './entry.js'
import { LineWriter } from './line-writer.js'

/**
 * A segment of the ledger is NDJSON: one object a line, UTF-8, each line ended by a line feed. `grep` and `jq` read it.
 * The first line is a header with the version of the format. The last field of every line is `crc`, the crc32 of the
 * bytes before `,"crc"`. With it a reader detects a line that memory or a disk has altered.
 */
export const FORMAT_VERSION = 2
/** The first version whose lines have their scopes and marks. */
export const SCOPED_VERSION = 2
/** Longest line; what is longer is damage. An item key of 1,024 characters fits, escaped. */
export const MAX_LINE_BYTES = 32 * 1024

const TYPES = new Set(['deposit', 'withdraw', 'settlement'])
const OUTCOMES = new Set(['durable', 'confirmed', 'compensated', 'kept', 'parked', 'refused'])
const REASONS = new Set(['crash', 'overload', 'disk', 'damage', 'journal', 'removed'])
const LINE_FEED = 0x0a
const LAST_FIELDS_BYTES = 48
const USUAL_LINE_BYTES = 256

/** The header or end marker of a segment, with the server's recorded running time. */
export interface SegmentMark {
  readonly type: 'header' | 'end'
  readonly runningMs: number
}

/** One line of a segment. 'unknown': of a later version of this program. */
export type ReadLine = LedgerEntry | SegmentMark | 'unknown' | 'damaged'

/** Without `positions`, each entry directly follows the one before it. */
export function encodeLines(entries: readonly LedgerEntry[], positions?: readonly number[]): Uint8Array {
  const writer = new LineWriter(entries.length * USUAL_LINE_BYTES)
  for (const [index, entry] of entries.entries()) {
    writer.field('type', entry.type)
    writer.field('time_ms', Math.max(0, Math.floor(entry.timeMs)))
    if (entry.type === 'gap') {
      writer.field('reason', entry.reason)
      writer.field('missing', entry.missing)
    } else writeLine(writer, entry)
    writer.field('position', positions?.[index])
    writer.endLine()
  }
  return writer.finish()
}

export function encodeMark(
  { type, runningMs }: SegmentMark,
  wallMs: number,
  version = FORMAT_VERSION,
): Uint8Array {
  const writer = new LineWriter(USUAL_LINE_BYTES)
  writer.field('type', type)
  if (type === 'header') {
    writer.field('format', 'silo-mesh-ledger')
    writer.field('version', version)
  }
  writer.field('time_ms', Math.floor(wallMs))
  writer.field('running_ms', Math.floor(runningMs))
  writer.endLine()
  return writer.finish()
}

/** The bytes of a line, without its line feed. */
export function decodeLine(bytes: Uint8Array): ReadLine {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('utf8')
  const [, content, crc] = /^(\{.*),"crc":(\d{1,10})\}$/s.exec(text) ?? []
  if (content === undefined || crc32(content) !== Number(crc)) return 'damaged'
  try {
    return fromJson(JSON.parse(`${content}}`))
  } catch {
    return 'damaged'
  }
}

/** The position that an intact line states, which is its last field before the checksum. */
export function statedPosition(line: Uint8Array): number | undefined {
  const end = Buffer.from(line.subarray(-LAST_FIELDS_BYTES)).toString('latin1')
  const digits = /,"position":(\d+),"crc":\d+\}$/.exec(end)?.[1]
  return digits === undefined ? undefined : Number(digits)
}

/** The format version and the wall time in the header with which these bytes begin, or undefined if it is not intact. */
export function headerOf(
  bytes: Uint8Array,
): { readonly version: number; readonly timeMs: number } | undefined {
  const [first] = linesIn(bytes)
  if (!first || decodeLine(first.line) === 'damaged') return undefined
  const { time_ms: timeMs, type, version } = JSON.parse(Buffer.from(first.line).toString('utf8'))
  return type === 'header' && typeof version === 'number' ? { version, timeMs } : undefined
}

/** Yields each complete line in the bytes, with the offset just after it. */
export function* linesIn(bytes: Uint8Array): Generator<{ readonly line: Uint8Array; readonly end: number }> {
  let start = 0
  for (let end = bytes.indexOf(LINE_FEED); end >= 0; end = bytes.indexOf(LINE_FEED, start)) {
    yield { line: bytes.subarray(start, end), end: end + 1 }
    start = end + 1
  }
}

/** An approximate upper bound on an entry's encoded size. */
export function entryBytes(entry: LedgerEntry): number {
  if (entry.type === 'gap') return 96
  const { amount, storage, world, item, by, operationId, withdrawalId } = entry
  const texts = [storage, world, item, by, operationId, withdrawalId, entry.undoes?.by]
  const length = lengthOf(texts) + lengthOf(entry.scopes) + lengthOf(entry.marks)
  return 3 * length + (amount > Number.MAX_SAFE_INTEGER ? 384 : 192)
}

function lengthOf(texts: readonly (string | undefined)[] | undefined): number {
  return texts?.reduce((sum, text) => sum + (text?.length ?? 0), 0) ?? 0
}

function writeLine(writer: LineWriter, line: LedgerLine): void {
  writer.field('outcome', line.outcome)
  writer.field('storage', line.storage)
  writer.field('world', line.world)
  writer.field('item', line.item)
  writer.field('amount', line.amount.toString())
  writer.field('by', line.by)
  writer.field('operation_id', line.operationId)
  writer.field('withdrawal_id', line.withdrawalId)
  writer.field('kind', line.kind)
  writer.field('group', line.group)
  writer.field('code', line.code)
  writer.field('undoes', line.undoes && { by: line.undoes.by, time_ms: line.undoes.timeMs })
  writer.field('scopes', line.scopes)
  writer.field('marks', line.marks)
}

type Fields = Readonly<Record<string, never>>

function fromJson(fields: Fields): ReadLine {
  const { type, time_ms: timeMs } = fields as Readonly<Record<string, unknown>>
  if (typeof type !== 'string' || typeof timeMs !== 'number') return 'damaged'
  if (type === 'header' || type === 'end') {
    if (type === 'header' && !(fields.version! <= FORMAT_VERSION)) return 'unknown'
    return { type, runningMs: Number(fields.running_ms) }
  }
  if (type === 'gap') return gapFrom(timeMs, fields)
  return TYPES.has(type) && OUTCOMES.has(fields.outcome!) ? lineFrom(timeMs, fields) : 'unknown'
}

function gapFrom(timeMs: number, { reason, missing }: Fields): LedgerGap | 'unknown' {
  return REASONS.has(reason!) ? { type: 'gap', timeMs, reason: reason!, missing } : 'unknown'
}

function lineFrom(timeMs: number, fields: Fields): LedgerLine {
  const undoes = fields.undoes as Fields | undefined
  const { marks, scopes } = fields as Pick<LedgerLine, 'marks' | 'scopes'>
  return {
    type: fields.type!,
    timeMs,
    outcome: fields.outcome!,
    storage: fields.storage!,
    world: fields.world,
    item: fields.item!,
    amount: BigInt(fields.amount!),
    by: fields.by,
    operationId: fields.operation_id,
    withdrawalId: fields.withdrawal_id,
    kind: fields.kind,
    group: fields.group!,
    code: fields.code,
    ...(undoes && { undoes: { by: undoes.by, timeMs: undoes.time_ms! } }),
    ...(scopes && { scopes }),
    ...(marks && { marks }),
  }
}
