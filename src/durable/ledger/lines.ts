import { crc32 } from 'node:zlib'
import { parsePlace, printPlace } from './core/move-place.js'
import type { CopiedSpan, Run } from './core/spans.js'
import type { StoredEntry, StoredLine } from './entry.js'
import { LineWriter } from './line-writer.js'
import { type MovesRow, movesFromRows, movesToRows } from './summed-lines.js'

/**
 * A segment of the ledger is NDJSON: one object a line, UTF-8, each line ended by a line feed. `grep` and `jq` read it.
 * The first line is a header with the version of the format. The last field of every line is `crc`, the crc32 of the
 * bytes before `,"crc"`. With it a reader detects a line that memory or a disk has altered.
 */
export const FORMAT_VERSION = 3
/** The first version whose lines have their scopes and marks. */
export const SCOPED_VERSION = 2
/** The first version with sums. Only a server that makes them writes it. */
export const SUMMED_VERSION = 3
/** Longest line; what is longer is damage. The largest item's definition fits, even if it cannot be compressed. */
export const MAX_LINE_BYTES = 384 * 1024

const TYPES = new Set(['deposit', 'withdraw', 'settlement'])
const OUTCOMES = new Set(['durable', 'confirmed', 'compensated', 'kept', 'parked', 'refused'])
const REASONS = new Set(['crash', 'overload', 'disk', 'damage', 'journal', 'removed', 'off', 'restore'])
/**
 * The records of players' restores and deals are written as refusals with these codes. A reader skips a line of an unknown
 * kind without counting its position, and a keeper does not copy it. They also drop unknown fields, so a deal's partners follow its
 * one mark in `marks`. The number in a code is the version of that layout.
 */
const RECORD_CODES = new Map<StoredLine['outcome'], string>([
  ['restored', 'RESTORE_RECORD'],
  ['dealt', 'DEAL_RECORD_1'],
  ['undone', 'DEAL_UNDONE_1'],
])
const RECORD_OUTCOMES = new Map([...RECORD_CODES].map(([outcome, code]) => [code, outcome]))
const LINE_FEED = 0x0a
const COMMA = 0x2c
const SPAN_START = '{"type":"span"'
const LAST_FIELDS_BYTES = 48
const USUAL_LINE_BYTES = 256
const PLACE_BYTES = 56

/** The header or end marker of a segment, with the server's recorded running time. */
export interface SegmentMark {
  readonly type: 'header' | 'end'
  readonly runningMs: number
}

/** The run that has written a file of the main series, and the number of its first one. */
export interface FileWriter {
  readonly run: Run
  readonly firstFile: number
}

/** One line of a segment. 'unknown': of a later version of this program. */
export type ReadLine = StoredEntry | SegmentMark | 'unknown' | 'damaged'

/** Without `positions`, each entry directly follows the one before it. */
export function encodeLines(entries: readonly StoredEntry[], positions?: readonly number[]): Uint8Array {
  const writer = new LineWriter(entries.length * USUAL_LINE_BYTES)
  for (const [index, entry] of entries.entries()) {
    writer.field('type', entry.type)
    writer.field('time_ms', Math.max(0, Math.floor(entry.timeMs)))
    if (entry.type === 'gap') {
      writer.field('reason', entry.reason)
      writer.field('since_ms', entry.sinceMs)
      writer.field('missing', entry.missing)
      writer.field(
        'unsure',
        entry.unsure?.map(({ scope = null, sinceMs, untilMs }) => [scope, sinceMs, untilMs]),
      )
    } else writeLine(writer, entry)
    writer.field('origin', entry.origin && [entry.origin.run, entry.origin.position])
    writer.field('position', positions?.[index])
    writer.endLine()
  }
  return writer.finish()
}

export type HeaderFacts = Partial<Pick<Header, 'version' | 'writer'>>

export function encodeMark(
  { type, runningMs }: SegmentMark,
  wallMs: number,
  header: HeaderFacts = {},
): Uint8Array {
  const writer = new LineWriter(USUAL_LINE_BYTES)
  writer.field('type', type)
  if (type === 'header') {
    writer.field('format', 'silo-mesh-ledger')
    writer.field('version', header.version ?? SCOPED_VERSION)
  }
  writer.field('time_ms', Math.floor(wallMs))
  writer.field('running_ms', Math.floor(runningMs))
  writer.field('run', header.writer && runToJson(header.writer.run))
  writer.field('first_file', header.writer?.firstFile)
  writer.endLine()
  return writer.finish()
}

/** The bytes of a line, without its line feed. */
export function decodeLine(bytes: Uint8Array): ReadLine {
  try {
    const fields = fieldsOf(bytes)
    return fields ? fromJson(fields) : 'damaged'
  } catch {
    return 'damaged'
  }
}

/** Undefined unless the line is intact. */
function fieldsOf(bytes: Uint8Array): Fields | undefined {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('utf8')
  const [, content, crc] = /^(\{.*),"crc":(\d{1,10})\}$/s.exec(text) ?? []
  if (content === undefined || crc32(content) !== Number(crc)) return undefined
  try {
    return JSON.parse(`${content}}`)
  } catch {
    return undefined
  }
}

/** Whether every line in these bytes matches its checksum. It decodes none of them. */
export function areIntact(lines: Uint8Array): boolean {
  const bytes = Buffer.from(lines.buffer, lines.byteOffset, lines.length)
  for (let start = 0, end = bytes.indexOf(LINE_FEED); end >= 0; end = bytes.indexOf(LINE_FEED, start)) {
    const content = bytes.subarray(start, bytes.lastIndexOf(COMMA, end))
    if (bytes.toString('latin1', start + content.length, end) !== `,"crc":${crc32(content)}}`) return false
    start = end + 1
  }
  return true
}

/** The line with which a keeper ends a batch of copied lines. */
export function encodeSpan(span: CopiedSpan, wallMs: number): Uint8Array {
  const writer = new LineWriter(2 * USUAL_LINE_BYTES)
  writer.field('type', 'span')
  writer.field('time_ms', Math.floor(wallMs))
  writer.field('run', runToJson(span.run))
  writer.field('after', span.after)
  writer.field('up_to', span.upTo)
  writer.field('since_ms', span.sinceMs)
  writer.field('until_ms', span.untilMs)
  writer.field('end', span.end)
  writer.field('lacks', { machines: span.lacksMachines, worlds: span.lacksWorlds })
  writer.field('clock_offset_ms', span.clockOffsetMs)
  writer.field('unsaved_since_ms', span.unsavedSinceMs)
  writer.field('predecessor', span.predecessor)
  writer.endLine()
  return writer.finish()
}

/** Finds the lines of spans without decoding the others. A quote within a text is escaped, so no name can imitate one. */
export function* spanLinesIn(
  file: Uint8Array,
): Generator<{ readonly line: Uint8Array; readonly end: number }> {
  const bytes = Buffer.from(file.buffer, file.byteOffset, file.length)
  for (let start = bytes.indexOf(SPAN_START); start >= 0; start = bytes.indexOf(SPAN_START, start + 1)) {
    const end = bytes.indexOf(LINE_FEED, start)
    if (end < 0) return
    yield { line: bytes.subarray(start, end), end: end + 1 }
  }
}

/** Undefined if the line is damaged. */
export function decodeSpan(line: Uint8Array): CopiedSpan | undefined {
  const fields = fieldsOf(line)
  if (!fields) return undefined
  const lacks: Fields = fields.lacks!
  const unsavedSinceMs = fields.unsaved_since_ms as number | undefined
  const predecessor = fields.predecessor as string | undefined
  return {
    run: runFrom(fields.run!),
    after: fields.after!,
    upTo: fields.up_to!,
    sinceMs: fields.since_ms!,
    untilMs: fields.until_ms!,
    end: fields.end,
    lacksMachines: lacks.machines!,
    lacksWorlds: lacks.worlds!,
    clockOffsetMs: fields.clock_offset_ms!,
    ...(unsavedSinceMs !== undefined && { unsavedSinceMs }),
    ...(predecessor !== undefined && { predecessor }),
  }
}

function runToJson({ beganMs, id, previous, replica }: Run): object {
  return { id, replica, began_ms: beganMs, previous }
}

function runFrom(fields: Fields): Run {
  return { id: fields.id!, replica: fields.replica!, beganMs: fields.began_ms!, previous: fields.previous }
}

/** The position that an intact line states, which is its last field before the checksum. */
export function statedPosition(line: Uint8Array): number | undefined {
  const end = Buffer.from(line.subarray(-LAST_FIELDS_BYTES)).toString('latin1')
  const digits = /,"position":(\d+),"crc":\d+\}$/.exec(end)?.[1]
  return digits === undefined ? undefined : Number(digits)
}

/** What the first line of a file says. */
export interface Header {
  readonly version: number
  readonly timeMs: number
  readonly runningMs: number
  readonly writer: FileWriter | undefined
}

/** The header with which these bytes begin, or undefined if it is not intact. */
export function headerOf(bytes: Uint8Array): Header | undefined {
  const [first] = linesIn(bytes)
  const fields = first && fieldsOf(first.line)
  if (fields?.type !== 'header' || typeof fields.version !== 'number') return undefined
  const run = fields.run as Fields | undefined
  const writer = run && { run: runFrom(run), firstFile: fields.first_file! }
  return { version: fields.version, timeMs: fields.time_ms!, runningMs: Number(fields.running_ms), writer }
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
export function entryBytes(entry: StoredEntry): number {
  if (entry.type === 'gap')
    return (entry.unsure ?? []).reduce((sum, { scope = '' }) => sum + 3 * scope.length + 48, 192)
  const { amount, storage, world, item, by, operationId, withdrawalId } = entry
  const texts = [storage, world, item, by, entry.operator, operationId, withdrawalId, entry.undoes?.by]
  const length = lengthOf(texts) + lengthOf(entry.scopes) + lengthOf(entry.marks) + lengthOf(entry.partners)
  const attached =
    (entry.definition?.length ?? 0) + 12 * (entry.moves?.length ?? 0) + (entry.place ? PLACE_BYTES : 0)
  return 3 * length + attached + (amount > Number.MAX_SAFE_INTEGER ? 384 : 192)
}

function lengthOf(texts: readonly (string | undefined)[] | undefined): number {
  return texts?.reduce((sum, text) => sum + (text?.length ?? 0), 0) ?? 0
}

function writeLine(writer: LineWriter, line: StoredLine): void {
  const recordCode = RECORD_CODES.get(line.outcome)
  writer.field('outcome', recordCode ? 'refused' : line.outcome)
  writer.field('storage', line.storage)
  writer.field('world', line.world)
  writer.field('item', line.item)
  writer.field('amount', line.amount.toString())
  writer.field('by', line.by)
  writer.field('operator', line.operator)
  writer.field('operation_id', line.operationId)
  writer.field('withdrawal_id', line.withdrawalId)
  writer.field('kind', line.kind)
  writer.field('group', line.group)
  writer.field('code', recordCode ?? line.code)
  writer.field('undoes', line.undoes && { by: line.undoes.by, time_ms: line.undoes.timeMs })
  writer.field('scopes', line.scopes)
  // A keeper copies all of `marks`, whereas it drops a field that it does not know.
  const behindMark = line.place ? [printPlace(line.place)] : line.partners
  writer.field('marks', behindMark ? [...line.marks!, ...behindMark] : line.marks)
  writer.field('moves', line.moves && movesToRows(line.moves))
  writer.field('definition', line.definition)
}

type Fields = Readonly<Record<string, never>>

function fromJson(fields: Fields): ReadLine {
  const { type, time_ms: timeMs } = fields as Readonly<Record<string, unknown>>
  if (typeof type !== 'string' || typeof timeMs !== 'number') return 'damaged'
  if (type === 'header' || type === 'end') {
    if (type === 'header' && !(fields.version! <= FORMAT_VERSION)) return 'unknown'
    return { type, runningMs: Number(fields.running_ms) }
  }
  const isLine = TYPES.has(type) && OUTCOMES.has(fields.outcome!)
  const entry = isLine ? lineFrom(timeMs, fields) : type === 'gap' ? gapFrom(timeMs, fields) : 'unknown'
  const origin = fields.origin as [string, number] | undefined
  return origin && entry !== 'unknown' ? { ...entry, origin: { run: origin[0], position: origin[1] } } : entry
}

function gapFrom(timeMs: number, fields: Fields): StoredEntry | 'unknown' {
  const { reason, missing } = fields
  if (!REASONS.has(reason!)) return 'unknown'
  const rows = fields.unsure as [string | null, number, number][] | undefined
  const unsure = rows?.map(([scope, sinceMs, untilMs]) => ({ scope: scope ?? undefined, sinceMs, untilMs }))
  const sinceMs = fields.since_ms as number | undefined
  return {
    type: 'gap',
    timeMs,
    reason: reason!,
    missing,
    ...(sinceMs !== undefined && { sinceMs }),
    ...(unsure && { unsure }),
  }
}

function marksFrom(
  marks: readonly string[],
  isDeal: boolean,
): Pick<StoredLine, 'marks' | 'partners' | 'place'> {
  if (isDeal) return { marks: marks.slice(0, 1), partners: marks.slice(1) }
  const place = parsePlace(marks[1])
  return place ? { marks: marks.slice(0, 1), place } : { marks }
}

function lineFrom(timeMs: number, fields: Fields): StoredLine {
  const undoes = fields.undoes as Fields | undefined
  const { code, definition, marks, operator, scopes } = fields as Partial<StoredLine>
  const rows = fields.moves as MovesRow[] | undefined
  const recorded = code === undefined ? undefined : RECORD_OUTCOMES.get(code)
  const isDeal = recorded === 'dealt' || recorded === 'undone'
  return {
    type: fields.type!,
    timeMs,
    outcome: recorded ?? fields.outcome!,
    storage: fields.storage!,
    world: fields.world,
    item: fields.item!,
    amount: BigInt(fields.amount!),
    by: fields.by,
    operationId: fields.operation_id,
    withdrawalId: fields.withdrawal_id,
    kind: fields.kind,
    group: fields.group!,
    code: recorded ? undefined : code,
    ...(operator && { operator }),
    ...(undoes && { undoes: { by: undoes.by, timeMs: undoes.time_ms! } }),
    ...(scopes && { scopes }),
    ...(marks && marksFrom(marks, isDeal)),
    ...(rows && { moves: movesFromRows(rows, timeMs) }),
    ...(definition && { definition }),
  }
}
