import { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { CoverageCounts } from '../coverage/coverage.js'
import { drawFaults, NO_FAULTS } from '../faults/draw-faults.js'
import { FIRST_SEEDS } from '../mutants/first-seeds.js'
import type { Mutant } from '../mutants/mutant.js'
import { lastingIn } from './guests.js'
import { drawRunOptions, type RunOptions } from './options.js'
import { simulate } from './simulate.js'
import type { Violation } from './violation.js'
import type { WithdrawalCounts } from './withdrawal-book.js'

/** One seed of one workload. */
export interface Seed {
  readonly workload: string
  readonly seed: number
}

/** What one run came to, as plain data that another process can send. */
export interface SeedOutcome extends Seed {
  readonly violation: Violation | undefined
  /** The run ended early at a documented limit. */
  readonly excused: boolean
  readonly virtualMs: number
  readonly events: number
  readonly withdrawals: WithdrawalCounts
  readonly coverage: CoverageCounts
}

export async function outcomeOf({ workload, seed }: Seed): Promise<SeedOutcome> {
  const result = await simulate(drawRunOptions(seed, workload))
  const { violation, virtualMs, events, withdrawals, coverage } = result
  return {
    workload,
    seed,
    violation,
    excused: result.excuse !== undefined,
    virtualMs,
    events,
    withdrawals,
    coverage: coverage.toJSON(),
  }
}

/** Runs of larger meshes take many times longer, and show these defects no sooner. */
const MOST_SERVERS_OF_A_MUTANT = 5

/** How many seeds it took to catch a mutant, `undefined` when it survived all it was given. */
export async function seedsToCatch(mutant: Mutant): Promise<number | undefined> {
  const { invariant, alsoInvariants = [], name, withinSeeds } = mutant
  for (let seed = FIRST_SEEDS[name] ?? 1, runs = 0; runs < withinSeeds; seed++) {
    const options = optionsFor(mutant, seed)
    if (lastingIn(options) > MOST_SERVERS_OF_A_MUTANT) continue
    runs++
    const { violation } = await simulate(options, { mutant })
    if (violation && [invariant, ...alsoInvariants].includes(violation.invariant)) return runs
  }
  return undefined
}

function optionsFor(mutant: Mutant, seed: number): RunOptions {
  const { weather, workload = 'mixed' } = mutant
  // Dormancy and traders cost time and show no other defect sooner. The mutants that need them ask for them.
  const drawn = { ...drawRunOptions(seed, workload), dormancy: undefined, hasTraders: false }
  const options = { ...drawn, ...mutant.replaceOptions?.(drawn) }
  if (weather === undefined) return options
  const random = new SeededRandom(seed).fork('weather of a mutant')
  const rates = { ...NO_FAULTS, ...weather }
  return { ...options, faults: drawFaults(random, options.names.length, options.safetyMs, rates) }
}
