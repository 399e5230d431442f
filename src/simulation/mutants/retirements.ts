import type { Share } from '../../mesh/membership/core/retirement.js'
import type { Retiring } from '../../mesh/membership/core/retiring.js'
import { Retirements } from '../../mesh/membership/retirements.js'
import { ReturnedServer } from '../../node/lifecycle/returned-server.js'
import type { Mutant } from './mutant.js'

export const retirementMutants: readonly Mutant[] = [
  {
    name: 'a-retired-server-drops-its-writes-unlisted',
    invariant: 'F8',
    withinSeeds: 8,
    workload: 'membership',
    apply: (run) => run.override(ReturnedServer.prototype, 'taken', () => () => undefined),
  },
  {
    name: 'two-servers-take-one-over',
    invariant: 'F6',
    alsoInvariants: ['C1', 'W14', 'W13', 'A1'],
    withinSeeds: 8,
    workload: 'membership',
    apply: (run) => {
      run.override(Retirements.prototype, 'due', () => {
        return function (this: Retirements, { name }) {
          const { entries } = (this as unknown as { readonly known: Retiring }).known
          const isOpen = ({ isDone, partition }: Share) => partition === name && !isDone
          return [...entries.values()].flatMap(({ last, phase, shares }) =>
            phase === 'taken' && shares.some(isOpen) ? [{ last, after: [], isHeld: () => true }] : [],
          )
        }
      })
    },
  },
]
