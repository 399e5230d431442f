import t from 'tap'
import { firstLine } from '../../src/saves/core/first-line.js'
import { NUMBER_KEPT_MS } from '../../src/saves/core/save-number.js'

const ORIGIN = { scope: 'player:ann', checkpoint: undefined }
const STAMPED = { ...ORIGIN, checkpoint: 'a mark' }
const MINUTE_MS = 60_000
const NOW_MS = 700.5 * NUMBER_KEPT_MS

const lineAt = (nowMs: number) => firstLine(ORIGIN, [], nowMs).line
const first = { line: lineAt(NOW_MS), number: 1, recordedMs: NOW_MS, isOwn: false, isClosed: false }

t.test('a login joins a line only while that has just begun on another server', async (t) => {
  t.strictSame(firstLine(ORIGIN, [first], NOW_MS + 3 * MINUTE_MS - 1), {
    line: first.line,
    isFurtherUse: false,
  })
  for (const change of [{ recordedMs: NOW_MS - 3 * MINUTE_MS }, { number: 2 }, { isOwn: true }]) {
    const { isFurtherUse, line } = firstLine(ORIGIN, [first, { ...first, ...change }], NOW_MS)
    t.strictSame([line === first.line, isFurtherUse], [false, true], JSON.stringify(change))
  }
})

t.test('the line of another origin is neither joined nor a use of this one', async (t) => {
  const { isFurtherUse, line } = firstLine(STAMPED, [first], NOW_MS)
  t.strictSame([line === first.line, isFurtherUse], [false, false])
})

t.test('a line whose numbers have expired does not begin again', async (t) => {
  t.not(lineAt(NOW_MS + NUMBER_KEPT_MS), first.line)
})

t.test('a login joins a line that has begun on the other side of a change of the hash', async (t) => {
  const [beforeMs, afterMs] = [701 * NUMBER_KEPT_MS - 1, 701 * NUMBER_KEPT_MS]
  for (const [recordedMs, nowMs] of [
    [beforeMs, afterMs],
    [afterMs, beforeMs],
  ] as const) {
    const line = lineAt(recordedMs)
    t.equal(firstLine(ORIGIN, [{ ...first, line, recordedMs }], nowMs).line, line)
  }
})

t.test('a login joins the line of a reset player whose earlier one is forgotten', async (t) => {
  const { line } = firstLine(ORIGIN, [{ ...first, number: 9 }], NOW_MS)
  t.equal(firstLine(ORIGIN, [{ ...first, line }], NOW_MS).line, line)
})

t.test(
  'a logout of the first session lets a player be reset, which a save with a mark cannot be',
  async (t) => {
    const closed = { ...first, isClosed: true }
    t.not(firstLine(ORIGIN, [closed], NOW_MS).line, first.line)
    t.equal(firstLine(ORIGIN, [closed, first], NOW_MS).line, first.line, 'a twin of it is still open')
    const { line } = firstLine(STAMPED, [], NOW_MS)
    t.equal(firstLine(STAMPED, [{ ...closed, line }], NOW_MS).line, line)
  },
)

t.test('ten lives of a player get ten lines, although the server remembers only two', async (t) => {
  const lives: string[] = []
  for (let life = 0; life < 30; life++) {
    const remembered = lives.slice(-2)
    const { line } = firstLine(
      ORIGIN,
      remembered.map((each) => ({ ...first, line: each, isOwn: true })),
      NOW_MS,
    )
    t.notOk(remembered.includes(line))
    lives.push(line)
  }
  t.equal(new Set(lives.slice(0, 10)).size, 10)
})
