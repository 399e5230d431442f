import { Machine } from '../../src/items/withdrawals/core/rationing/machine.js'
import { Rationing } from '../../src/items/withdrawals/core/rationing/rationing.js'
import type { Mutant } from './mutant.js'

/** Both defects show in the calm, which faults would only delay. */
const common = { withinSeeds: 20, workload: 'factory', weather: {} }

export const rationingMutants: readonly Mutant[] = [
  {
    ...common,
    name: 'a-scarce-item-goes-to-whoever-asks-first',
    invariant: 'W25',
    apply(run) {
      run.override(Rationing.prototype, 'allow', () => (_entry, _want, held) => held)
    },
  },
  {
    ...common,
    name: 'a-blocked-machine-is-dealt-its-share-for-ever',
    invariant: 'W26',
    apply(run) {
      run.override(Machine.prototype, 'lapse', () => () => 0)
      run.override(Machine.prototype, 'levelAt', (original) => {
        return function (nowMs) {
          const level = original.call(this, nowMs)
          return 2 * this.recent < this.want.amount ? this.due + level : level
        }
      })
    },
  },
]
