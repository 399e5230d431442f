import t from 'tap'
import { orderOf } from '../../src/desk/core/line-order.js'
import { saveTimeBy } from '../../src/desk/core/save-time.js'

const SAVED_MS = 200_000

/** Orders a line of a server that the player has left at `untilMs`, and has visited again after the save. */
function order(timeMs: number, untilMs: number, marks: string[]) {
  const visit = { serverId: 'a', replica: 'a', process: 'p', number: 1, sinceMs: 0, untilMs }
  const mark = { scope: 'player:ann', madeMs: 1, text: '' }
  return orderOf(
    { marks, timeMs, replica: 'a', isOfSaver: false },
    { mark, before: [visit], since: [{ ...visit, number: 3, untilMs: undefined }] },
    saveTimeBy([0], [0], SAVED_MS),
  )
}

t.test('the sessions of a player overrule a clock that was set, and the order is then a guess', async (t) => {
  t.strictSame(order(250_000, 260_000, ['mark']), { follows: false, isGuess: true })
  t.strictSame(order(150_000, 100_000, ['mark']), { follows: true, isGuess: true })
  t.ok(order(0, 0, ['mark']).isGuess, 'a clock before 1970')
})

t.test('correct clocks leave no doubt', async (t) => {
  t.strictSame(order(90_000, 100_000, ['mark']), { follows: false, isGuess: false })
  t.strictSame(order(300_000, 100_000, ['mark']), { follows: true, isGuess: false })
  t.strictSame(
    order(110_000, 100_000, []),
    { follows: false, isGuess: false },
    'a compensation between sessions',
  )
})
