import t from 'tap'
import type { CopiedSpan, OwnRun, Run } from '../../../src/durable/ledger/core/spans.js'
import { sumQuestionsFor } from '../../../src/history/core/copy-parts.js'
import { continues, nextBatch } from '../../../src/history/core/passing.js'
import { type HistoryFacts, historyOf } from '../../../src/history/core/server-history.js'

const FIRST: Run = { id: 'zone/first', replica: 'zone@1', beganMs: 1_000, previous: undefined }
const SECOND: Run = { id: 'zone/second', replica: 'zone@2', beganMs: 5_000, previous: FIRST.id }

function own(run: Run, start: number, upTo: number, rest: Partial<OwnRun> = {}): OwnRun {
  return { ...run, start, upTo, isShortened: false, isCurrent: false, ...rest }
}

/** Each line is a millisecond after the one before. */
function span(run: Run, after: number, upTo: number, end?: CopiedSpan['end']): CopiedSpan {
  const times = { sinceMs: run.beganMs + after + 1, untilMs: run.beganMs + upTo }
  return { run, after, upTo, ...times, end, lacksMachines: false, lacksWorlds: [], clockOffsetMs: 0 }
}

function history(copies: Record<string, CopiedSpan[]>, facts: Partial<HistoryFacts> = {}) {
  const { missing, parts } = historyOf({
    own: undefined,
    departure: undefined,
    copies: new Map(Object.entries(copies)),
    ...facts,
  })
  return {
    missing,
    parts: parts.map(({ keeper, positions, span }) => `${keeper} ${span.run.id} ${positions}`),
  }
}

t.test('a server goes on from what the keeper says that it holds', async (t) => {
  const runs = [own(FIRST, 100, 150), own(SECOND, 200, 250, { isCurrent: true })]
  const held = (run: Run, upTo: number, isEnded = false) => ({ run: run.id, upTo, isEnded })
  t.match(nextBatch(runs, [], 0, false), { run: FIRST, follows: 0, after: 0 })
  t.match(
    nextBatch(runs, [held(FIRST, 150)], 0, false),
    { run: FIRST, after: 150 },
    'the end of a crashed run',
  )
  t.match(nextBatch(runs, [held(FIRST, 150, true)], 0, false), { run: SECOND, after: 0 })
  t.match(nextBatch(runs, [held(SECOND, 220)], 0, false), { run: SECOND, follows: 220, after: 220 })
  t.equal(nextBatch(runs, [held(SECOND, 250)], 0, false), undefined, 'what the keeper has removed stays so')
  t.match(nextBatch(runs, [held(SECOND, 250)], 0, true), { run: SECOND, after: 250 })
  t.equal(nextBatch(runs, [held(SECOND, 250, true)], 0, true), undefined)
  t.match(
    nextBatch(runs, [held(FIRST, 120)], 230, false),
    { run: SECOND, follows: 0, after: 230 },
    'a backlog',
  )
  t.same(
    [0, 20, 30].map((follows) => continues([span(FIRST, 0, 20)], follows)),
    [false, true, false],
  )
})

t.test('each line has one source, and a hole in all of them is missing', async (t) => {
  const departure = { replica: FIRST.replica, atMs: 9_000 }
  const b = [span(FIRST, 40, 60), span(FIRST, 80, 99, 'left')]
  t.same(history({ a: [span(FIRST, 0, 50)], b }, { departure }), {
    parts: ['a zone/first 0,40', 'b zone/first 40,60', 'b zone/first 80,99'],
    missing: [{ sinceMs: 1_060, untilMs: 1_081 }],
  })
  t.same(history({ a: [span(FIRST, 0, 50, 'stopped')] }, { departure }).missing, [
    { sinceMs: 1_050, untilMs: 9_000 },
  ])
  t.same(history({ a: [span(SECOND, 0, 5)] }).missing, [{ sinceMs: 0, untilMs: 5_000 }, { sinceMs: 5_005 }])
  t.same(history({}, { departure }).missing, [{ sinceMs: 0, untilMs: 9_000 }])
})

t.test(
  'the lost time of a reused name is named by a right clock and by that of its predecessor',
  async (t) => {
    const a = [{ ...span(FIRST, 0, 50, 'left'), clockOffsetMs: 600 }]
    const departure = { replica: SECOND.replica, atMs: 9_000 }
    t.same(history({ a }, { departure }).missing, [{ sinceMs: 450, untilMs: 9_600 }])
  },
)

t.test('a server that was restored from a backup gets the rest of its run from the copy', async (t) => {
  const runs = [own(FIRST, 0, 30), own(SECOND, 30, 40, { isCurrent: true })]
  const a = [span(FIRST, 0, 50), span(SECOND, 0, 45)]
  t.same(history({ a, b: a }, { own: runs }), { parts: ['a zone/first 30,50'], missing: [] })
})

t.test(
  "a successor whose clock is behind does not shorten the loss of its predecessor's last lines",
  async (t) => {
    const successor = { ...SECOND, beganMs: 500, previous: undefined }
    const a = [span(FIRST, 0, 50), { ...span(successor, 0, 900, 'left'), clockOffsetMs: -4_500 }]
    const departure = { replica: SECOND.replica, atMs: 9_000 }
    t.same(history({ a }, { departure }).missing, [{ sinceMs: 1_050, untilMs: 5_000 }])
    const later = { ...successor, beganMs: 1_020 }
    const b = [span(FIRST, 0, 50), { ...span(later, 0, 900, 'left'), clockOffsetMs: -3_980 }]
    t.same(history({ b }, { departure }).missing, [{ sinceMs: 1_050, untilMs: 5_000 }])
  },
)

t.test('each world of a stretch has one keeper, and only what all of them lack is named', async (t) => {
  const lacking = (upTo: number, ...lacksWorlds: string[]) => [{ ...span(FIRST, 0, upTo), lacksWorlds }]
  const partsOf = (copies: Record<string, CopiedSpan[]>) =>
    historyOf({ own: undefined, departure: undefined, copies: new Map(Object.entries(copies)) }).parts.map(
      ({ span: _, ...part }) => part,
    )
  t.strictSame(partsOf({ a: lacking(9, 'nether'), b: lacking(7) }), [
    { keeper: 'b', positions: [0, 7], share: { only: ['nether'] }, lacksWorlds: [] },
    { keeper: 'a', positions: [0, 7], share: { except: ['nether'] }, lacksWorlds: [] },
    { keeper: 'a', positions: [7, 9], lacksWorlds: ['nether'] },
  ])
  t.strictSame(partsOf({ a: lacking(9, 'nether', 'sky'), b: lacking(9, 'end', 'sky') }), [
    { keeper: 'b', positions: [0, 9], share: { only: ['nether'] }, lacksWorlds: [] },
    { keeper: 'a', positions: [0, 9], share: { except: ['nether'] }, lacksWorlds: ['sky'] },
  ])
})

t.test('the sums of each world are one question to a keeper, although its shares differ', async (t) => {
  const lacking = { ...span(FIRST, 0, 9), lacksWorlds: ['nether'] }
  const copies = new Map([
    ['a', [lacking, span({ ...SECOND, replica: FIRST.replica }, 0, 20)]],
    ['b', [span(FIRST, 0, 9)]],
  ])
  const { parts } = historyOf({ own: undefined, departure: undefined, copies })
  const questions = sumQuestionsFor(parts.filter(({ keeper }) => keeper === 'a'))
  t.strictSame(
    questions.map(({ parts, share }) => ({ share, runs: parts.map(({ span }) => span.run.id) })),
    [
      { share: { except: ['nether'] }, runs: [FIRST.id, SECOND.id] },
      { share: { only: ['nether'] }, runs: [SECOND.id] },
    ],
  )
})
