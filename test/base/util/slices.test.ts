import t from 'tap'
import { type Pacing, sortInSlices } from '../../../src/base/util/slices.js'

t.test('a sort in slices is stable, and yields to the event loop', async (t) => {
  let [turns, nowMs] = [0, 0]
  const soon = (run: () => void) => {
    turns += 1
    setImmediate(run)
  }
  const pacing = { clock: { monotonicMs: () => nowMs++ }, scheduler: { soon } } as Pacing
  const values = Array.from({ length: 1_000 }, (_, index) => (index * 7_919) % 1_000)
  const byLastDigit = (left: number, right: number) => (left % 10) - (right % 10)
  t.same(await sortInSlices(pacing, values, byLastDigit), values.toSorted(byLastDigit))
  t.ok(turns >= 20, `${turns} turns`)
})
