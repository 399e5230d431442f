import t from 'tap'
import {
  type Count,
  type HeldCount,
  restoration,
  splitOverInventories,
} from '../../src/desk/core/restoration.js'

const gold = (amount: number): Count[] => [{ item: 'gold', amount: BigInt(amount) }]
const sumOf = (counts: readonly Count[]) => counts.reduce((sum, { amount }) => sum + Number(amount), 0)

t.test('a restore reverses what happened outside storages, once, and makes no debt', async (t) => {
  const wrong: string[] = []
  const range = [-3, -1, 0, 2, 5]
  for (const then of range)
    for (const taken of range)
      for (const outside of range) {
        const now = then + taken + outside
        const span = { earlier: gold(then), taken: gold(taken) }
        const { changes, unpaid } = restoration({ ...span, current: gold(now) })
        const after = now + sumOf(changes)
        const holds = [
          after === then + taken + sumOf(unpaid),
          unpaid.length === 0 || then + taken < 0,
          after >= Math.min(0, then, now),
          restoration({ ...span, current: gold(after) }).changes.length === 0,
          now +
            sumOf(changes) +
            sumOf(restoration({ earlier: gold(now), taken: [], current: gold(after) }).changes) ===
            now,
        ]
        if (holds.includes(false)) wrong.push(`${[then, taken, outside]}: ${holds}`)
      }
  t.strictSame(wrong, [])
  t.strictSame(restoration({ earlier: gold(10), taken: gold(-25), current: gold(4) }), {
    changes: gold(-4),
    unpaid: gold(15),
  })
})

t.test('items return to the containers that lost them, and leave those that have them', async (t) => {
  const held = (amounts: Record<string, number>): HeldCount[] =>
    Object.entries(amounts).map(([by, amount]) => ({ by, item: 'gold', amount: BigInt(amount) }))
  const divide = (change: number, earlier: Record<string, number>, current: Record<string, number>) =>
    splitOverInventories(gold(change)[0]!, ['hand', 'bag'], {
      earlier: held(earlier),
      current: held(current),
    })
  t.strictSame(divide(7, { hand: 2, bag: 5 }, {}), held({ hand: 2, bag: 5 }))
  t.strictSame(divide(7, { bag: 5, lost: 2 }, {}), held({ hand: 2, bag: 5 }))
  t.strictSame(divide(-3, { hand: 9 }, { hand: 9, bag: 3 }), held({ bag: -3 }))
  t.strictSame(divide(-5, { bag: 9 }, { hand: 1, bag: 9 }), held({ hand: -1, bag: -4 }))
})
