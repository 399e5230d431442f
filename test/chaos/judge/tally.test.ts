import fc from 'fast-check'
import t from 'tap'
import type { HistoryLine, Outcome } from '../../../src/chaos/core/history/records.js'
import { type Tally, tallyItems } from '../../../src/chaos/core/judge/tally.js'
import { change, historyWith } from './small-history.js'

const UNKNOWN = { outcome: 'unknown' } as const

function tally(lines: readonly HistoryLine[], ...finals: readonly number[]): Tally {
  return tallyItems(historyWith(lines, ...finals))
}

t.test('acknowledged operations are binding', async (t) => {
  const lines = [change(10), change(-4), change(1, { outcome: 'failed' })]
  t.match(tally(lines, 6, 6), { lost: 0, duplicated: 0 })
  t.match(tally(lines, 5, 5), { lost: 1, duplicated: 0 })
  t.match(tally(lines, 7, 7), { lost: 0, duplicated: 1 })
  t.match(tally(lines, 6, 0), { lost: 6, duplicated: 0 }, 'one server that has less is enough')
  t.match(tally(lines, 5, 9), { lost: 1, duplicated: 3 })
  t.match(tally([], 3), { duplicated: 3 }, 'out of nothing')
  t.match(tallyItems(historyWith([change(10)], {})), { lost: 10 }, 'vanished')
})

t.test('an unknown operation may have happened or not, and nothing in between', async (t) => {
  const lines = [change(10), change(-4, UNKNOWN), change(100, UNKNOWN)]
  for (const possible of [10, 6, 110, 106]) t.match(tally(lines, possible), { lost: 0, duplicated: 0 })
  t.match(tally(lines, 5), { lost: 1, duplicated: 0 })
  t.match(tally(lines, 50), { lost: 0, duplicated: 40 })
  t.match(tally(lines, 100), { lost: 6, duplicated: 0 })
  t.match(tally(lines, 111), { duplicated: 1 })
  t.strictSame(tally(lines, 106).unknown, { happened: 2, didNot: 0, unclear: 0 })
  t.strictSame(tally(lines, 6).unknown, { happened: 1, didNot: 1, unclear: 0 })
  t.strictSame(tally([change(2, UNKNOWN), change(-2, UNKNOWN)], 0).unknown, {
    happened: 0,
    didNot: 0,
    unclear: 2,
  })
})

t.test('many unknown operations on one item are a range', async (t) => {
  const lines = [change(10), ...Array.from({ length: 40 }, () => change(2, UNKNOWN))]
  for (const possible of [10, 51, 90]) t.match(tally(lines, possible), { lost: 0, duplicated: 0 })
  t.match(tally(lines, 92), { duplicated: 2 })
  t.match(tally(lines, 9), { lost: 1 })
})

t.test(
  'what really happened is accepted, and any other quantity is seen if no outcome is unknown',
  async (t) => {
    const entry = fc.record({
      amount: fc.integer({ min: -9, max: 9 }),
      outcome: fc.constantFrom<Outcome[]>('ok', 'failed', 'unknown'),
      happened: fc.boolean(),
    })
    const property = fc.property(
      fc.array(entry, { maxLength: 10 }),
      fc.integer({ min: 1, max: 500 }),
      (entries, error) => {
        const lines = [change(1000), ...entries.map(({ amount, outcome }) => change(amount, { outcome }))]
        const truth = entries
          .filter(({ outcome, happened }) => outcome === 'ok' || (outcome === 'unknown' && happened))
          .reduce((sum, { amount }) => sum + amount, 1000)
        const honest = tally(lines, truth)
        if (honest.lost !== 0 || honest.duplicated !== 0) return false
        if (entries.some(({ outcome }) => outcome === 'unknown')) return true
        return tally(lines, truth - error).lost === error && tally(lines, truth + error).duplicated === error
      },
    )
    t.doesNotThrow(() => fc.assert(property))
  },
)
