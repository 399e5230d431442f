import { Joins } from '../../src/mesh/trust/joins.js'
import { SecretExchange } from '../../src/mesh/trust/secret-exchange.js'
import type { Mutant } from './mutant.js'

/** Defects in tokens and rotations. */
export const trustMutants: readonly Mutant[] = [
  {
    name: 'an-old-secret-still-admits',
    workload: 'membership',
    withinSeeds: 12,
    invariant: 'Y1',
    apply(run) {
      run.override(SecretExchange.prototype, 'admits', () => () => true)
    },
  },
  {
    name: 'a-token-is-not-spent',
    workload: 'membership',
    withinSeeds: 12,
    invariant: 'Y2',
    apply(run) {
      run.override(Joins.prototype, 'plan', (original) => {
        return function (this: Joins, ...given) {
          const plan = original.apply(this, given)
          return plan && { ...plan, operations: plan.operations.slice(1) }
        }
      })
    },
  },
]
