import '../without-async-hooks.js'

import t from 'tap'
import { Coverage } from '../../simulation/coverage/coverage.js'
import { EXPECTED } from '../../simulation/coverage/expected.js'
import { drawRunOptions } from '../../simulation/run/options.js'
import { simulate } from '../../simulation/run/simulate.js'

t.test('what must occur and has not is named', async (t) => {
  const coverage = new Coverage()
  const all = coverage.missing()
  t.ok(all.includes('link delta'))
  t.ok(all.includes('fault crash'))
  const other = new Coverage()
  other.count('link', 'delta', 3)
  coverage.count('link', 'delta')
  coverage.add(other.toJSON())
  t.equal(coverage.of('link', 'delta'), 4)
  t.same(
    coverage.missing(),
    all.filter((name) => name !== 'link delta'),
  )
  t.same(coverage.toJSON().link, { delta: 4 })
  const names = Object.values(EXPECTED).flatMap((group) => Object.keys(group))
  t.equal(coverage.table().length, names.length)
})

t.test('a run counts what its nodes do, what befalls them, and what is checked', async (t) => {
  const { coverage, violation } = await simulate(drawRunOptions(1, 'mixed'))
  t.equal(violation, undefined)
  for (const [group, name] of [
    ['link', 'heartbeat'],
    ['event', 'writesCommitted'],
    ['event', 'deltaMerged'],
    ['check', 'C1'],
  ] as const)
    t.ok(coverage.of(group, name) > 0, `${group} ${name}`)
  const faults = Object.values(coverage.toJSON().fault).reduce((sum, times) => sum + times, 0)
  t.ok(faults > 0)
})
