import { CopyStore } from '../../src/durable/ledger/copy-store.js'
import { LineSender } from '../../src/history/line-sender.js'
import { PlanRecords } from '../../src/node/rollback/plan-records.js'
import type { Mutant } from './mutant.js'

const ofHistories = { workload: 'histories', invariant: 'G4', withinSeeds: 8 } as const

/** Defects by which the lines of a server that is gone are lost unnoticed, or count twice. */
export const historyMutants: readonly Mutant[] = [
  {
    ...ofHistories,
    name: 'a-departure-does-not-pass-its-last-lines',
    apply(run) {
      run.override(LineSender.prototype, 'finish', () => async () => {})
    },
  },
  {
    ...ofHistories,
    name: 'a-keeper-answers-with-all-of-its-copies',
    alsoInvariants: ['G5'],
    apply(run) {
      run.override(CopyStore.prototype, 'backwards', (original) => {
        return function (this: CopyStore, filter, before) {
          return original.call(this, { ...filter, ranges: undefined }, before)
        }
      })
    },
  },
  {
    ...ofHistories,
    name: 'a-copy-claims-that-its-server-has-left',
    apply(run) {
      run.override(CopyStore.prototype, 'append', (original) => {
        return function (this: CopyStore, span, entries, isDue) {
          return original.call(this, { ...span, end: 'left' }, entries, isDue)
        }
      })
    },
  },
  {
    ...ofHistories,
    name: 'a-rollback-forgets-which-runs-it-has-read',
    invariant: 'G5',
    apply(run) {
      run.override(PlanRecords.prototype, 'writePlan', (original) => {
        return function (this: PlanRecords, plan) {
          original.call(this, { ...plan, covers: plan.covers.map((cover) => ({ ...cover, runs: [] })) })
        }
      })
    },
  },
]
