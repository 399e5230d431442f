import {
  expectArray,
  expectBoolean,
  expectBytes,
  expectInteger,
  expectString,
  expectTuple,
  expectUint,
} from '../../base/codec/expect.js'
import type { WireValue } from '../../base/codec/wire-value.js'
import type { ReplicaId } from '../../base/model/identity.js'
import type { CopiedSpan, OwnRun, Positions, Run, RunRanges } from '../../durable/ledger/core/spans.js'
import type { HeldRun } from './passing.js'

/** The most runs or spans in one message. The oldest are left out beyond it, and count as missing. */
export const MAX_SPANS = 8_192
/** The size limit of one batch of lines for a keeper. */
const MAX_BATCH_BYTES = 4 * 1024 * 1024
const MAX_NAME_LENGTH = 256
const MAX_WORLDS = 1_024
const ENDS = ['stopped', 'left'] as const

/** A write that a keeper must hold before it may hold the lines. */
export interface NeededWrite {
  readonly partition: string
  readonly replica: ReplicaId
  readonly number: number
}

/** Lines that a server passes to a keeper. */
export interface LineBatch {
  /** The keeper fills in the worlds that it leaves out. */
  readonly span: CopiedSpan
  /** See `DueBatch.follows`. */
  readonly follows: number
  readonly needs: readonly NeededWrite[]
  /** In the format of the ledger's files, each with its origin. */
  readonly lines: Uint8Array
}

export function batchToWire({ follows, lines, needs, span }: LineBatch): WireValue {
  const rows = needs.map(({ number, partition, replica }) => [partition, replica, number])
  return [spanToWire(span), follows, rows, lines]
}

/** @throws FrameError */
export function batchFromWire(value: WireValue | undefined): LineBatch {
  const [span, follows, needs, lines] = expectTuple(value, 4, 'batch')
  return {
    span: spanFromWire(span!),
    follows: expectUint(follows, 'batch.follows'),
    needs: listOf(needs, 3, ([partition, replica, number]) => ({
      partition: nameOf(partition),
      replica: nameOf(replica),
      number: expectUint(number, 'batch.number'),
    })),
    lines: expectBytes(lines, MAX_BATCH_BYTES, 'batch.lines'),
  }
}

export function heldToWire(held: readonly HeldRun[]): WireValue {
  return held.map(({ isEnded, run, upTo }) => [run, upTo, isEnded])
}

/** @throws FrameError */
export function heldFromWire(value: WireValue | undefined): HeldRun[] {
  return listOf(value, 3, ([run, upTo, isEnded]) => ({
    run: nameOf(run),
    upTo: expectUint(upTo, 'held.up_to'),
    isEnded: expectBoolean(isEnded, 'held.ended'),
  }))
}

export function ownRunsToWire(runs: readonly OwnRun[]): WireValue {
  return runs.map((run) => [runToWire(run), run.start, run.isShortened, run.upTo, run.isCurrent])
}

/** @throws FrameError */
export function ownRunsFromWire(value: WireValue | undefined): OwnRun[] {
  return listOf(value, 5, ([run, start, isShortened, upTo, isCurrent]) => ({
    ...runFromWire(run),
    start: expectUint(start, 'run.start'),
    isShortened: expectBoolean(isShortened, 'run.shortened'),
    upTo: expectUint(upTo, 'run.up_to'),
    isCurrent: expectBoolean(isCurrent, 'run.current'),
  }))
}

export function spansToWire(spans: readonly CopiedSpan[]): WireValue {
  return spans.map(spanToWire)
}

/** @throws FrameError */
export function spansFromWire(value: WireValue | undefined): CopiedSpan[] {
  return expectArray(value, MAX_SPANS, 'spans').map(spanFromWire)
}

export function rangesToWire(ranges: RunRanges): WireValue {
  return [...ranges].map(([run, all]) => [run, all.map((positions) => [...positions])])
}

/** @throws FrameError */
export function rangesFromWire(value: WireValue): RunRanges {
  const positionsOf = ([after, upTo]: readonly WireValue[]): Positions => [
    expectUint(after, 'range.after'),
    expectUint(upTo, 'range.up_to'),
  ]
  return new Map(listOf(value, 2, ([run, all]) => [nameOf(run), listOf(all, 2, positionsOf)] as const))
}

function spanToWire(span: CopiedSpan): WireValue {
  const { after, clockOffsetMs, end, lacksMachines, lacksWorlds, run, sinceMs, untilMs, upTo } = span
  const ending = end === undefined ? null : ENDS.indexOf(end)
  return [
    runToWire(run),
    after,
    upTo,
    sinceMs,
    untilMs,
    ending,
    lacksMachines,
    [...lacksWorlds],
    clockOffsetMs,
    span.unsavedSinceMs ?? null,
    span.predecessor ?? null,
  ]
}

function spanFromWire(value: WireValue): CopiedSpan {
  const [run, after, upTo, sinceMs, untilMs, end, machines, worlds, offsetMs, unsavedMs, predecessor] =
    expectTuple(value, 11, 'span')
  return {
    run: runFromWire(run),
    after: expectUint(after, 'span.after'),
    upTo: expectUint(upTo, 'span.up_to'),
    sinceMs: expectUint(sinceMs, 'span.since'),
    untilMs: expectUint(untilMs, 'span.until'),
    end: end === null ? undefined : ENDS[expectUint(end, 'span.end', ENDS.length - 1)],
    lacksMachines: expectBoolean(machines, 'span.machines'),
    lacksWorlds: expectArray(worlds, MAX_WORLDS, 'span.worlds').map(nameOf),
    clockOffsetMs: expectInteger(offsetMs, 'span.clock'),
    ...(unsavedMs !== null && { unsavedSinceMs: expectUint(unsavedMs, 'span.unsaved') }),
    ...(predecessor !== null && { predecessor: nameOf(predecessor) }),
  }
}

function runToWire({ beganMs, id, previous, replica }: Run): WireValue {
  return [id, replica, beganMs, previous ?? null]
}

function runFromWire(value: WireValue | undefined): Run {
  const [id, replica, beganMs, previous] = expectTuple(value, 4, 'run')
  return {
    id: nameOf(id),
    replica: nameOf(replica),
    beganMs: expectUint(beganMs, 'run.began'),
    previous: previous === null ? undefined : nameOf(previous),
  }
}

function listOf<Row>(
  value: WireValue | undefined,
  fields: number,
  read: (row: readonly WireValue[]) => Row,
): Row[] {
  return expectArray(value, MAX_SPANS, 'copies.list').map((row) =>
    read(expectTuple(row, fields, 'copies.row')),
  )
}

function nameOf(value: WireValue | undefined): string {
  return expectString(value, MAX_NAME_LENGTH, 'copies.name')
}
