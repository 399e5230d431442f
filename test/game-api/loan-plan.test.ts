import t from 'tap'
import { type PlannedOperation, planLoans } from '../../src/game-api/loan-plan.js'

type Step = Omit<PlannedOperation<string>, 'index'>

const take = (item: string, amount: bigint): Step => ({
  changes: [{ item, amount: -amount }],
  acceptsFewer: true,
})
const batch = (changes: Record<string, bigint>): Step => ({
  changes: Object.entries(changes).map(([item, amount]) => ({ item, amount })),
  acceptsFewer: false,
})

function plan(steps: readonly Step[]) {
  const operations = steps.map((step, index) => ({ ...step, index }))
  const { after, atFirst } = planLoans(operations, () => 100n)
  return { atFirst: Object.fromEntries(atFirst), after: (index: number) => after.get(index) }
}

t.test('takes of one item add up, as far as there are items', async (t) => {
  const { after, atFirst } = plan([take('ore', 60n), take('gem', 1n), take('ore', 30n), take('ore', 30n)])
  t.same(atFirst, { ore: 100n, gem: 1n })
  t.same(after(0), [{ item: 'ore', amount: 40n }])
  t.same(after(3), [{ item: 'ore', amount: 0n }])
})

t.test('a deposit feeds only the takes that follow it', async (t) => {
  t.same(plan([batch({ ore: 50n }), take('ore', 60n)]).atFirst, { ore: 10n })
  t.same(plan([take('ore', 60n), batch({ ore: 50n }), take('ore', 20n)]).atFirst, { ore: 60n })
})

t.test('a batch that lacks one ingredient needs none of the others', async (t) => {
  const { after, atFirst } = plan([take('ore', 95n), batch({ ore: -10n, gem: -1n }), batch({ coal: -5n })])
  t.same(atFirst, { ore: 95n, coal: 5n })
  t.equal(after(1), undefined)
})
