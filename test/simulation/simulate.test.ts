import '../without-async-hooks.js'

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { MUTANTS } from '../../simulation/mutants/all.js'
import { outcomeOf, seedsToCatch } from '../../simulation/run/campaign.js'
import { investigate, pageOf } from '../../simulation/run/investigate.js'
import { drawRunOptions } from '../../simulation/run/options.js'
import { simulate } from '../../simulation/run/simulate.js'
import { Partition } from '../../src/state/partition/partition.js'
import { nonEmpty } from '../non-empty.js'
import { ROOT } from '../project.js'

t.test('one seed is one history, recorded or not', async (t) => {
  for (const seed of [12, 20]) {
    const options = drawRunOptions(seed, 'mixed')
    const first = await simulate(options)
    const second = await simulate(drawRunOptions(seed, 'mixed'), { record: true })
    t.equal(first.violation, undefined)
    t.equal(second.traceHash, first.traceHash)
    t.equal(second.events, first.events)
    t.ok(first.operations > 0)
  }
  const other = await simulate(drawRunOptions(21, 'mixed'))
  t.not(other.traceHash, (await simulate(drawRunOptions(12, 'mixed'))).traceHash)
})

t.test('a few seeds break nothing: replication, transfers, reads at a level', async (t) => {
  for (const [workload, seeds] of Object.entries({ mixed: [9], transfers: [1], reads: [1] })) {
    for (const seed of seeds) {
      const outcome = await outcomeOf({ workload, seed })
      t.equal(outcome.violation, undefined, `${workload} ${seed}`)
      t.ok(outcome.events > 500)
      t.same(structuredClone(outcome), outcome, 'another process can send it')
    }
  }
})

// `npm run sim -- --mutants` runs them all, in CI.
const QUICK = ['merge-adds-instead-of-keeping-the-later-write', 'reads-do-not-see-own-writes']

t.test('broken variants are caught by the checker that is meant to, and leave no trace', async (t) => {
  const { merge } = Partition.prototype
  const names = MUTANTS.map(({ name }) => name)
  t.equal(new Set(names).size, names.length)
  for (const name of QUICK) {
    const mutant = MUTANTS.find((candidate) => candidate.name === name)
    t.ok(mutant && (await seedsToCatch(mutant)) !== undefined, name)
  }
  t.equal(Partition.prototype.merge, merge, 'the product is whole again')
  t.equal((await simulate(drawRunOptions(20, 'mixed'))).violation, undefined)
})

t.test('a failure is explained: fewest faults, and a page that marks it', async (t) => {
  const mutant = MUTANTS.find(({ name }) => name.startsWith('replay-skips'))
  t.ok(mutant)
  if (mutant === undefined) return
  // A short history: each try to shrink it runs it again.
  let seed = 22
  let failed = await simulate(drawRunOptions(seed, 'mixed'), { mutant })
  while (failed.violation?.invariant !== mutant.invariant && seed < mutant.withinSeeds) {
    failed = await simulate(drawRunOptions(++seed, 'mixed'), { mutant })
  }
  t.equal(failed.violation?.invariant, mutant.invariant)
  const { faults, result } = await investigate(failed, { mutant })
  t.ok(faults.length <= 3, `${faults.length} of ${failed.options.faults.length} faults are left`)
  t.equal(result.violation?.invariant, mutant.invariant)
  const page = pageOf(result)
  t.match(page, `seed ${seed}`)
  t.match(page, '"kind":"violation"')
  t.notMatch(page, 'everything healed', 'a run that is over has no further phase')
})

t.test('the simulator stays on its side of the door', async (t) => {
  const files = (directory: string): string[] =>
    readdirSync(directory, { withFileTypes: true, recursive: true })
      .filter((entry) => entry.isFile() && entry.name.endsWith('.ts'))
      .map((entry) => join(entry.parentPath, entry.name))
  const forbidden =
    /\b(setImmediate|setTimeout|setInterval|Date\.now|new Date|Math\.random|performance\.now)\b/
  for (const file of nonEmpty(files(join(ROOT, 'simulation')))) {
    if (file.endsWith('kernel/macrotask.ts')) continue
    const code = readFileSync(file, 'utf8').replace(/\/\*[\s\S]*?\*\/|\/\/.*$/gm, '')
    t.notMatch(code, forbidden, `${file} touches no real time and no real chance`)
  }
})
