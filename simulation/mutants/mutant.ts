import type { FaultRates } from '../faults/draw-faults.js'
import type { RunOptions } from '../run/options.js'
import type { Run } from '../run/run.js'

/**
 * The product with one deliberate defect, to show that a checker catches it. It changes classes only through
 * `Run.override`, for the length of one run: ../override.ts says why that cannot affect anything else.
 */
export interface Mutant {
  readonly name: string
  /** The invariant whose violation must be reported. */
  readonly invariant: string
  /** Other invariants that the same defect may violate first, depending on which checker looks first. */
  readonly alsoInvariants?: readonly string[]
  /** Most seeds that it takes to catch the defect. */
  readonly withinSeeds: number
  /** Workload that catches the defect. Default: 'mixed'. */
  readonly workload?: string
  /** Fault rates that replace those of the workload, so that the defect shows sooner. */
  readonly weather?: Partial<FaultRates>
  /** Options that replace those drawn from the seed, so that the defect shows sooner. */
  replaceOptions?(drawn: RunOptions): Partial<RunOptions>
  /** Breaks the product until the run is over: through `run.override`, or `run.atCleanUp` undoes it. */
  apply(run: Run): void
}
