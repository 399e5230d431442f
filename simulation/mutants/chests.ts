import { Room } from '../../src/items/storage/room.js'
import { Storage } from '../../src/items/storage/storage.js'
import { Settlement } from '../../src/items/withdrawals/core/settlement.js'
import { Withdrawal } from '../../src/items/withdrawals/withdrawal.js'
import { WithdrawalDriver } from '../../src/items/withdrawals/withdrawal-driver.js'
import { CellTable } from '../../src/state/table/cell-table.js'
import type { Run } from '../run/run.js'
import type { Mutant } from './mutant.js'

const common = { withinSeeds: 20, workload: 'chests' }

export const chestMutants: readonly Mutant[] = [
  {
    ...common,
    name: 'an-insert-fits-whole-while-any-space-is-left',
    invariant: 'C6',
    apply(run) {
      run.override(Room.prototype, 'fits', (original) => {
        return function (item, most) {
          return original.call(this, item, most) > 0n ? most : 0n
        }
      })
    },
  },
  {
    ...common,
    name: 'totals-miss-the-writes-of-other-servers',
    invariant: 'C5',
    alsoInvariants: ['C6'],
    apply(run) {
      run.override(CellTable.prototype, 'mergeCounter', (original) => {
        return function (cell, number, value) {
          const namespace = this.namespaceOf(this.entryOf(cell))
          const { totalItems } = namespace
          original.call(this, cell, number, value)
          namespace.totalItems = totalItems
        }
      })
    },
    // Without inserts that rely on the totals, only the comparison with a scan can notice.
    workload: 'counters',
  },
  {
    ...common,
    name: 'a-take-reports-what-was-asked-for',
    invariant: 'C1',
    apply(run) {
      run.override(Storage.prototype, 'take', (original) => {
        return async function (item, most, options) {
          const taken = await original.call(this, item, most, options)
          return Object.create(Withdrawal.prototype, {
            amount: { value: BigInt(most) },
            kind: { value: taken.kind },
            durable: { get: () => taken.durable },
          })
        }
      })
    },
  },
  {
    ...common,
    name: 'a-refused-poll-fetches-no-rights',
    invariant: 'W18',
    apply(run) {
      run.override(WithdrawalDriver.prototype, 'polled', () => () => undefined)
    },
  },
  {
    ...common,
    name: 'an-unused-claim-never-lapses',
    invariant: 'W18',
    apply: renewsUnusedClaims,
  },
  {
    ...common,
    name: 'a-blocked-machine-keeps-its-rights-from-a-waiting-call',
    invariant: 'W20',
    apply(run) {
      renewsUnusedClaims(run)
      run.override(Settlement.prototype, 'borrowAsked', (original) => {
        return function (from, ask, nowMs) {
          original.call(this, from, { ...ask, isAwaited: false }, nowMs)
        }
      })
    },
  },
]

function renewsUnusedClaims(run: Run): void {
  run.override(Settlement.prototype, 'poll', (original) => {
    return function (entry, wanted, ...rest) {
      return original.call(this, entry, { ...wanted, isTentative: false }, ...rest)
    }
  })
}
