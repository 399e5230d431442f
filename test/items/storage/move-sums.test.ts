import fc from 'fast-check'
import t from 'tap'
import {
  MAX_MOVE_SUMS,
  MoveSums,
  SUM_INTERVAL_US,
  SUMS_PER_SECOND,
  type SummedMove,
} from '../../../src/items/storage/move-sums.js'
import type { Move } from '../../../src/items/transfers/core/transfer-run.js'

const SECOND_US = 1_000_000
const SPAN_S = 3 * 3_600

const moveOf = (item: number, amount: number): Move => ({
  transferId: 't',
  source: 'left',
  target: 'right',
  item: `kind:${item}`,
  amount,
  circles: false,
})

const total = (moves: readonly SummedMove[], item: string) =>
  moves.filter((move) => move.item === item).reduce((sum, { amount }) => sum + amount, 0n)

t.test('whatever moves when, each item is reported in full and nothing twice', async () => {
  const steps = fc.array(
    fc.record({ item: fc.nat(3), amount: fc.integer({ min: 1, max: 99 }), passS: fc.nat(90) }),
    { maxLength: 200 },
  )
  fc.assert(
    fc.property(steps, (moves) => {
      const sums = new MoveSums(0)
      const told: SummedMove[] = []
      let nowUs = 0
      for (const { amount, item, passS } of moves) {
        told.push(...sums.add(moveOf(item, amount), nowUs))
        nowUs += passS * SECOND_US
        told.push(...sums.due(nowUs))
      }
      told.push(...sums.all())
      return [0, 1, 2, 3].every((item) => {
        const moved = moves.filter((move) => move.item === item).reduce((sum, { amount }) => sum + amount, 0)
        return total(told, `kind:${item}`) === BigInt(moved)
      })
    }),
  )
})

t.test('a single move is reported at once, and one that goes on twice a minute at most', async (t) => {
  const sums = new MoveSums(0)
  t.match(sums.add(moveOf(1, 5), 0), [{ amount: 5n }])
  t.same(sums.due(SUM_INTERVAL_US), [])
  t.equal(sums.size, 0)
  let told = 0
  for (let second = 100; second < 3_700; second++) {
    told += sums.add(moveOf(1, 5), second * SECOND_US).length
    told += sums.due(second * SECOND_US).length
  }
  t.ok(told >= 59 && told <= 61, `${told} in an hour`)
})

t.test('thousands of kinds that go round for hours cost a bounded number of lines', async (t) => {
  const sums = new MoveSums(0)
  let told = 0
  for (let second = 0; second < SPAN_S; second += 60) {
    for (let kind = 0; kind < 3_000; kind++) told += sums.add(moveOf(kind, 1), second * SECOND_US).length
    told += sums.due(second * SECOND_US).length
  }
  t.ok(told <= SPAN_S * SUMS_PER_SECOND + 1_000, `${told} in all`)
  for (let kind = 0; kind < 2 * MAX_MOVE_SUMS; kind++) sums.add(moveOf(kind, 1), SPAN_S * SECOND_US)
  t.equal(sums.size, MAX_MOVE_SUMS)
})
