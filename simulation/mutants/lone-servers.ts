import { Settlement } from '../../src/items/withdrawals/core/settlement.js'
import { FreshDeposits } from '../../src/state/partition/fresh-deposits.js'
import { OwnWrites } from '../../src/state/partition/own-writes.js'
import type { Mutant } from './mutant.js'

const common = { withinSeeds: 10, workload: 'alone', invariant: 'W7' }

export const loneServerMutants: readonly Mutant[] = [
  {
    ...common,
    name: 'a-lone-server-gives-nothing-back',
    invariant: 'W22',
    apply(run) {
      run.override(FreshDeposits.prototype, 'add', () => () => undefined)
    },
  },
  {
    ...common,
    name: 'a-fresh-deposit-is-spent-twice',
    apply(run) {
      run.override(FreshDeposits.prototype, 'spend', () => () => undefined)
    },
  },
  {
    ...common,
    name: 'deposits-of-an-earlier-start-count-as-fresh',
    apply(run) {
      run.override(OwnWrites.prototype, 'readopt', (original) => {
        return function (entries, cells) {
          original.call(this, entries, cells)
          for (const { deposited, entry } of this.openGeneration) this.fresh.add(entry, deposited)
        }
      })
    },
  },
  {
    ...common,
    name: 'an-undo-counts-as-a-fresh-deposit',
    apply(run) {
      run.override(OwnWrites.prototype, 'batch', (original) => {
        return function (writes) {
          original.call(this, writes)
          // In this workload, only the deposits of undos carry a note.
          for (const { deposited, entry, note } of writes)
            if (deposited && note) this.fresh.add(entry, deposited)
        }
      })
    },
  },
  {
    ...common,
    name: 'a-fresh-deposit-is-granted',
    apply(run) {
      run.override(Settlement.prototype, 'grantable', () => Settlement.prototype.spendable)
    },
  },
]
