import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { Run } from '../run/run.js'

/** What the simulated game servers do with their nodes. A new one is a file of its own and a line in all.ts. */
export interface Workload {
  readonly name: string
  /** Schedules what happens during the safety phase, which lasts `run.options.safetyMs` from now. */
  begin(run: Run): void
  /** Whether the safety phase is over early, for a workload that takes as long as its steps do. */
  hasEnded?(run: Run): boolean
  /** Schedules what is asked of the healed and converged mesh; all of it must be answered. */
  finish?(run: Run): void
  /**
   * For workloads whose nodes write continuously, even without requests, so that no two nodes need ever be equal.
   * Called after `finish`. Once all its requests are answered, quantities and rights no longer change.
   */
  rest?(run: Run): void
  /** Virtual time for `finish`, and for `rest`. Default: `FINISH_MS`. */
  readonly finishMs?: number
}

/** Plans operations at random moments of the time in which anything may fail. */
export function scatter(
  run: Run,
  random: SeededRandom,
  perSecond: number,
  operate: (run: Run, draw: SeededRandom) => void,
): void {
  const { safetyMs } = run.options
  const count = Math.ceil((perSecond * safetyMs) / 1000)
  for (let number = 0; number < count; number++) {
    const draw = random.fork(number)
    run.cluster.after(draw.uniform() * safetyMs, () => operate(run, draw))
  }
  run.plannedEvents += count
}
