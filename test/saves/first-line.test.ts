import t from 'tap'
import { freshLine, lineJustBegun, linesFrom } from '../../src/saves/core/first-line.js'
import { NUMBER_KEPT_MS } from '../../src/saves/core/save-number.js'

const ORIGIN = { scope: 'player:ann', checkpoint: undefined }
const STAMPED = { ...ORIGIN, checkpoint: 'a mark' }
const MINUTE_MS = 60_000
const NOW_MS = 700.5 * NUMBER_KEPT_MS

const lineAt = (nowMs: number) => freshLine(ORIGIN, [], nowMs)
const first = { line: lineAt(NOW_MS), number: 1, recordedMs: NOW_MS, isOwn: false }

t.test('a line can be joined only while it has just begun on another server', async (t) => {
  t.equal(lineJustBegun(ORIGIN, [first], NOW_MS + 3 * MINUTE_MS - 1), first.line)
  for (const change of [{ recordedMs: NOW_MS - 3 * MINUTE_MS }, { number: 2 }, { isOwn: true }])
    t.equal(
      lineJustBegun(ORIGIN, [first, { ...first, ...change }], NOW_MS),
      undefined,
      JSON.stringify(change),
    )
})

t.test('the line of another origin is neither joined nor a use of this one', async (t) => {
  t.strictSame(linesFrom(ORIGIN, [first]), [first.line])
  t.strictSame([lineJustBegun(STAMPED, [first], NOW_MS), linesFrom(STAMPED, [first])], [undefined, []])
  const ofStamp = { line: freshLine(STAMPED, [], NOW_MS), number: 1 }
  t.strictSame(linesFrom({ ...STAMPED, isAccepted: true }, [ofStamp]), [])
})

t.test('a line whose numbers have expired does not begin again', async (t) => {
  t.not(lineAt(NOW_MS + NUMBER_KEPT_MS), first.line)
})

t.test('a line that has begun on the other side of a change of the hash can be joined', async (t) => {
  const [beforeMs, afterMs] = [701 * NUMBER_KEPT_MS - 1, 701 * NUMBER_KEPT_MS]
  for (const [recordedMs, nowMs] of [
    [beforeMs, afterMs],
    [afterMs, beforeMs],
  ] as const) {
    const line = lineAt(recordedMs)
    t.equal(lineJustBegun(ORIGIN, [{ ...first, line, recordedMs }], nowMs), line)
  }
})

t.test('of two lives that have just begun, the later one is joined', async (t) => {
  const second = { ...first, line: freshLine(ORIGIN, [first], NOW_MS), recordedMs: NOW_MS + MINUTE_MS }
  t.equal(lineJustBegun(ORIGIN, [first, second], NOW_MS + MINUTE_MS), second.line)
})

t.test('servers that know the same lines begin the same one, whatever their numbers', async (t) => {
  const other = { line: '0123456789ab', number: 4 }
  t.equal(
    freshLine(ORIGIN, [first, other], NOW_MS),
    freshLine(ORIGIN, [{ ...other, number: 5 }, other, first], NOW_MS),
  )
})

t.test('no line begins again, although the server remembers only two', async (t) => {
  const origins = [
    ORIGIN,
    { ...STAMPED, isAccepted: true },
    { ...STAMPED, checkpoint: 'another', isAccepted: true },
  ]
  const lives: string[] = []
  for (let life = 0; life < 30; life++) {
    const remembered = lives.slice(-2).map((line) => ({ line, number: 1 }))
    lives.push(freshLine(origins[life % origins.length]!, remembered, NOW_MS))
  }
  t.equal(new Set(lives).size, 30)
})
