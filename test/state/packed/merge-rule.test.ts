import t from 'tap'
import { MAX_PACKS, type MergeRequest, planMerge } from '../../../src/state/packed/merge-rule.js'

const MB = 1_000_000
const plan = (present: readonly number[], bytes: number, request: Partial<MergeRequest> = {}, hidden = 0) =>
  planMerge(
    present.map((each, level) => ({ present: each * MB, hidden: level === 0 ? hidden * MB : 0 })),
    bytes * MB,
    { growth: 2, keepsAtMost: Number.POSITIVE_INFINITY, isHurried: false, ...request },
  )

t.test('a new pack takes in the packs that are not much larger than all above them', async (t) => {
  t.same(plan([], 1), { kept: 0, isLong: false })
  t.same(plan([100, 10], 1), { kept: 2, isLong: false })
  t.same(plan([100, 10], 5), { kept: 1, isLong: false })
  t.same(plan([100, 40, 12], 1), { kept: 0, isLong: true }, 'also across a pack that could stay')
  t.same(plan([100], 0.001, {}, 50), { kept: 0, isLong: true }, 'and one of which a third is hidden')
  t.same(plan([100, 10], 1, { keepsAtMost: 1 }), { kept: 1, isLong: true }, 'and a faulty one')
})

t.test('a packing in a hurry leaves long merges to a later one, up to a bound', async (t) => {
  const isHurried = true
  t.same(plan([100, 40, 12, 1], 1, { isHurried }), { kept: 3, isLong: false })
  t.same(plan([100, 10], 1, { isHurried, keepsAtMost: 0 }), { kept: 0, isLong: false })
  t.equal(plan(Array(MAX_PACKS - 1).fill(10), 1, { isHurried }).kept, MAX_PACKS - 1)
  t.equal(plan(Array(MAX_PACKS).fill(10), 1, { isHurried }).kept, 0)
})
