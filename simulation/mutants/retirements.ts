import type { Portion } from '../../src/mesh/membership/core/retirement.js'
import { Retiring, type SeenMesh } from '../../src/mesh/membership/core/retiring.js'
import { RetirementSteps } from '../../src/mesh/membership/retirement-steps.js'
import { Retirements } from '../../src/mesh/membership/retirements.js'
import { ReturnedServer } from '../../src/node/lifecycle/returned-server.js'
import type { Mutant } from './mutant.js'

const missingWrites = { invariant: 'F3', alsoInvariants: ['F7'], withinSeeds: 12, workload: 'reporter-hunt' }

interface Discarding {
  mayDiscard(server: string, member: string, mesh: SeenMesh): boolean
}

/** Discards some lapsed reports although no other report covers them. */
function discarding(name: string, isDiscarded: (member: string, mesh: SeenMesh) => boolean): Mutant {
  return {
    ...missingWrites,
    name,
    apply(run) {
      run.override(Retiring.prototype as unknown as Discarding, 'mayDiscard', (mayDiscard) => {
        return function (this: Discarding, server, member, mesh) {
          return isDiscarded(member, mesh) || mayDiscard.call(this, server, member, mesh)
        }
      })
    },
  }
}

export const retirementMutants: readonly Mutant[] = [
  discarding('a-reclaim-ignores-the-report-of-a-lost-member', (member, mesh) => member !== mesh.self),
  discarding('a-new-server-replaces-a-higher-report', (member, mesh) => member === mesh.self),
  {
    ...missingWrites,
    name: 'a-new-server-replaces-a-report-that-it-has-not-seen',
    apply(run) {
      run.override(RetirementSteps.prototype, 'report', (report) => {
        return function (this: RetirementSteps, ...given) {
          const transaction = report.apply(this, given)
          return { ...transaction, comparisons: transaction.comparisons!.slice(0, 1) }
        }
      })
    },
  },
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
          const isOpen = ({ isDone, partition }: Portion) => partition === name && !isDone
          return [...entries.values()].flatMap(({ last, phase, portions }) =>
            phase === 'taken' && portions.some(isOpen) ? [{ last, after: [], isHeld: () => true }] : [],
          )
        }
      })
    },
  },
]
