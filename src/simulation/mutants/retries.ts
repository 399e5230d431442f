import { Consistency } from '../../items/levels/consistency.js'
import { ReceivedWrite } from '../../items/levels/received-writes.js'
import { DuplicateWatch } from '../../items/retries/duplicate-watch.js'
import { TakeBack } from '../../items/retries/take-back.js'
import { operationToValue } from '../../state/operations/operation-cell.js'
import type { Mutant } from './mutant.js'

const common = { withinSeeds: 10, workload: 'retries', invariant: 'W19' }

export const retryMutants: readonly Mutant[] = [
  {
    ...common,
    name: 'a-duplicate-operation-goes-unnoticed',
    apply(run) {
      run.override(DuplicateWatch.prototype, 'changed', () => () => undefined)
    },
  },
  {
    ...common,
    name: 'a-duplicate-deposit-is-taken-back-again',
    apply(run) {
      run.override(TakeBack.prototype, 'note', (original) => {
        return function (place, cell, takenBack) {
          return { ...original.call(this, place, cell, takenBack), object: operationToValue(cell) }
        }
      })
    },
  },
  {
    ...common,
    name: 'the-receipt-of-a-retry-claims-every-level',
    apply(run) {
      run.override(Consistency.prototype, 'reached', (original) => {
        return function (group, level, options) {
          return original.call(this, group, group instanceof ReceivedWrite ? 'LOCAL' : level, options)
        }
      })
    },
  },
]
