import { expectTuple } from '../../base/codec/expect.js'
import * as field from '../../base/codec/fields.js'
import { type Fields, record } from '../../base/codec/layouts.js'
import type { ReplicaId } from '../../base/model/identity.js'
import type { CopiedSpan, OwnRun, Run, RunRanges } from '../../durable/ledger/core/spans.js'
import type { HeldRun } from './passing.js'

/** The most runs or spans in one message. The oldest are left out beyond it, and count as missing. */
export const MAX_SPANS = 8_192
/** The size limit of one batch of lines for a keeper. */
export const MAX_BATCH_BYTES = 4 * 1024 * 1024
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

const NAME = field.string('copies.name', MAX_NAME_LENGTH)

const RUN = record<Run>('run', {
  id: NAME,
  replica: NAME,
  beganMs: field.uint('run.began'),
  previous: field.nullable(NAME),
})

const SPAN = record<CopiedSpan>('span', {
  run: RUN,
  after: field.uint('span.after'),
  upTo: field.uint('span.up_to'),
  sinceMs: field.uint('span.since'),
  untilMs: field.uint('span.until'),
  end: field.nullable(field.choice('span.end', ENDS)),
  lacksMachines: field.boolean('span.machines'),
  lacksWorlds: field.list('span.worlds', MAX_WORLDS, NAME),
  clockOffsetMs: field.integer('span.clock'),
  unsavedSinceMs: field.optional(field.uint('span.unsaved')),
  predecessor: field.optional(NAME),
})

export const SPANS = field.list('spans', MAX_SPANS, SPAN)

export const LINE_BATCH = record<LineBatch>('batch', {
  span: SPAN,
  follows: field.uint('batch.follows'),
  needs: rows<NeededWrite>({ partition: NAME, replica: NAME, number: field.uint('batch.number') }),
  lines: field.bytes('batch.lines', MAX_BATCH_BYTES),
})

export const HELD_RUNS = rows<HeldRun>({
  run: NAME,
  upTo: field.uint('held.up_to'),
  isEnded: field.boolean('held.ended'),
})

/** The properties that an own run shares with every run are sent as a nested tuple. */
export const OWN_RUNS: field.Field<readonly OwnRun[]> = field.converted(
  rows<{ run: Run } & Omit<OwnRun, keyof Run>>({
    run: RUN,
    start: field.uint('run.start'),
    isShortened: field.boolean('run.shortened'),
    upTo: field.uint('run.up_to'),
    isCurrent: field.boolean('run.current'),
  }),
  (runs: readonly OwnRun[]) => runs.map((run) => ({ ...run, run })),
  (sent) => sent.map(({ run, ...own }) => ({ ...run, ...own })),
)

export const RUN_RANGES: field.Field<RunRanges> = field.converted(
  pairs(NAME, pairs(field.uint('range.after'), field.uint('range.up_to'))),
  (ranges: RunRanges) => [...ranges],
  (entries) => new Map(entries),
)

function rows<Row>(fields: Fields<Row>): field.Field<readonly Row[]> {
  return field.list('copies.list', MAX_SPANS, record<Row>('copies.row', fields))
}

function pairs<Left, Right>(
  left: field.Field<Left>,
  right: field.Field<Right>,
): field.Field<readonly (readonly [Left, Right])[]> {
  return field.list<readonly [Left, Right]>('copies.list', MAX_SPANS, {
    write: (pair) => [left.write(pair[0]), right.write(pair[1])],
    read(element) {
      const pair = expectTuple(element, 2, 'copies.row')
      return [left.read(pair[0]), right.read(pair[1])]
    },
  })
}
