import type { Run } from '../run/run.js'

/**
 * Checks one guarantee of the product. A checker observes the nodes, keeps its own account, and calls `run.fail`
 * with the invariant's number when the guarantee is violated.
 */
export interface Checker {
  /** Numbers of the invariants (docs/internals/invariants.md) that it may report. */
  readonly invariants: readonly string[]
  /** Called every `OBSERVE_EVERY_MS` of virtual time while anything may fail, and after healing. */
  observe?(): void
  /** Whether the healed mesh is still on its way to what `atEnd` requires. It gets the run's `livenessMs` for that. */
  isUnderWay?(): boolean
  /** Called once when everything is healed and has converged. */
  atEnd?(): void
}

export type CreateChecker = (run: Run) => Checker

/** Virtual time between two observations. */
export const OBSERVE_EVERY_MS = 250
