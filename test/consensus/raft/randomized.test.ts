import t from 'tap'
import type { RaftDefect } from '../../../simulation/mutants/raft-defects.js'
import { InvariantViolation } from '../../../src/base/model/errors.js'
import { RUN_SEED } from '../../seeds.js'
import { withDefect } from './broken.js'
import { SafetyViolation } from './checkers.js'
import { History, type HistoryStatistics, type Profile } from './workload.js'

/** More seeds for a longer run: RAFT_SEEDS=2000. */
const SEEDS = Number(process.env.RAFT_SEEDS ?? 60)
const TICKS = 400

if (process.env.RAFT_SEEDS) t.setTimeout(0)

/** The broken promise of a history, or undefined. Anything else that is thrown is a defect of the test. */
function violationIn(seed: number, profile: Profile): string | undefined {
  try {
    new History({ seed, profile, ticks: TICKS }).run()
    return undefined
  } catch (error) {
    if (error instanceof SafetyViolation || error instanceof InvariantViolation) return error.message
    throw error
  }
}

t.test('random histories keep every safety property and converge once healed', async (t) => {
  for (const profile of ['mixed', 'leader-hunt', 'membership-hunt', 'older-copies'] as const) {
    const totals = new Map<string, number>()
    for (let seed = RUN_SEED; seed < RUN_SEED + SEEDS; seed++) {
      let statistics: HistoryStatistics
      try {
        statistics = new History({ seed, profile, ticks: TICKS }).run()
      } catch (error) {
        t.fail(`${profile}, seed ${seed}: ${(error as Error).message}`)
        continue
      }
      for (const [name, value] of Object.entries(statistics))
        totals.set(name, (totals.get(name) ?? 0) + value)
    }
    // A history in which nothing happens proves nothing.
    const expected = ['leaderChanges', 'confirmedReads', 'applied', 'acknowledged', 'crashes']
    if (profile === 'mixed') expected.push('snapshotChunks')
    if (profile === 'older-copies') expected.push('olderCopies')
    else if (profile !== 'leader-hunt') expected.push('membershipChanges')
    for (const name of expected)
      t.ok(totals.get(name)! >= SEEDS / 2, `${profile}: ${name} ${totals.get(name)}`)
  }
})

t.test('one seed is one history', async (t) => {
  const run = () => new History({ seed: 7, profile: 'mixed', ticks: TICKS }).run()
  t.same(run(), run())
})

/** Where each defect is most likely to show, and seeds after which it must have. */
const MUTANTS: readonly { defect: RaftDefect; profile: Profile; seeds: number }[] = [
  { defect: 'voteTwice', profile: 'leader-hunt', seeds: 40 },
  { defect: 'countOldTermEntries', profile: 'leader-hunt', seeds: 300 },
  { defect: 'acknowledgeBeforePersist', profile: 'mixed', seeds: 100 },
  { defect: 'serveStaleReads', profile: 'mixed', seeds: 60 },
  { defect: 'skipRequestDeduplication', profile: 'mixed', seeds: 40 },
  { defect: 'allowConcurrentChanges', profile: 'membership-hunt', seeds: 200 },
  { defect: 'voteForStaleLogs', profile: 'mixed', seeds: 60 },
]

t.test('every deliberate defect is caught', async (t) => {
  for (const { defect, profile, seeds } of MUTANTS) {
    let violation: string | undefined
    let seed = 0
    while (violation === undefined && seed < seeds) {
      seed += 1
      violation = withDefect(defect, () => violationIn(seed, profile))
    }
    t.ok(violation, `${defect} is caught with seed ${seed}: ${violation?.split('\n')[0]}`)
  }
})
