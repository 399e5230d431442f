import { MUTANTS } from '../../simulation/mutants/all.js'
import { outcomeOf, type Seed, type SeedOutcome, seedsToCatch } from '../../simulation/run/campaign.js'
import { serveParent } from '../bench/child.js'
import { MethodCalls, type PublicMethod } from './method-calls.js'

/** A run and the time of the processor that it took. */
export interface CostedOutcome extends SeedOutcome {
  readonly cpuMs: number
}

/** How a mutant was caught. */
export interface MutantOutcome {
  readonly name: string
  readonly invariant: string
  /** How many seeds it took; `undefined` when the mutant survived all it was given. */
  readonly seeds: number | undefined
  readonly cpuMs: number
}

const methodCalls = new MethodCalls()

/** What a process of the simulator does for its parent. A run patches classes, so one process has one run at a time. */
const handlers = {
  async seed(seed: Seed): Promise<CostedOutcome> {
    const cpuMs = stopwatch()
    return { ...(await outcomeOf(seed)), cpuMs: cpuMs() }
  },
  watchCalls: (methods: readonly PublicMethod[]): Promise<void> => methodCalls.watch(methods),
  calls: async (): Promise<string[]> => [...methodCalls.called],
  async mutant(name: string): Promise<MutantOutcome> {
    const cpuMs = stopwatch()
    const mutant = MUTANTS.find((mutant) => mutant.name === name)!
    return { name, invariant: mutant.invariant, seeds: await seedsToCatch(mutant), cpuMs: cpuMs() }
  },
}

export type SimulatorHandlers = typeof handlers

function stopwatch(): () => number {
  const before = process.cpuUsage()
  return () => {
    const { user, system } = process.cpuUsage(before)
    return Math.round((user + system) / 1000)
  }
}

serveParent(handlers, async () => undefined)
