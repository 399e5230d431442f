import { SiloMeshError } from '../../src/base/model/errors.js'
import { AwaitedWithdrawal } from '../../src/items/storage/awaited-withdrawal.js'
import { Storage } from '../../src/items/storage/storage.js'
import type { Mutant } from './mutant.js'

const common = { invariant: 'W28', workload: 'withdrawals', withinSeeds: 20 } as const

export const awaitedWithdrawalMutants: readonly Mutant[] = [
  {
    ...common,
    name: 'withdraw-is-optimistic-by-default',
    apply: (run) =>
      run.override(Storage.prototype, 'withdraw', (withdraw) => {
        return function (this: Storage, item, amount, options) {
          return withdraw.call(this, item, amount, { mode: 'optimistic', ...options })
        }
      }),
  },
  {
    ...common,
    name: 'an-awaited-withdrawal-skips-the-disk',
    apply: (run) => run.override(AwaitedWithdrawal.prototype, 'onDisk', () => async (receipt) => receipt),
  },
  {
    ...common,
    workload: 'withdrawals+sick',
    name: 'an-awaited-withdrawal-waits-for-ever',
    apply: (run) =>
      run.override(AwaitedWithdrawal.prototype, 'onDisk', (onDisk) => {
        return async function (this: AwaitedWithdrawal, receipt) {
          await receipt.durable.catch(() => undefined)
          return onDisk.call(this, receipt) as Promise<typeof receipt>
        }
      }),
  },
  {
    ...common,
    workload: 'withdrawals+sick',
    name: 'a-late-error-hides-its-withdrawal',
    apply: (run) =>
      run.override(SiloMeshError.prototype, 'carrying', () => {
        return function (this: SiloMeshError) {
          return this
        }
      }),
  },
  {
    ...common,
    invariant: 'C1',
    withinSeeds: 60,
    alsoInvariants: ['C2'],
    workload: 'withdrawals+sick',
    name: 'a-late-timeout-refunds-the-items',
    apply: (run) =>
      run.override(Storage.prototype, 'withdraw', (withdraw) => {
        return function (this: Storage, item, amount, options) {
          return withdraw.call(this, item, amount, options).catch((error: SiloMeshError) => {
            // The caller is told the truth, so that only the count can show the refund.
            error.withdrawal?.durable.then(() => this.deposit(item, amount)).catch(() => undefined)
            throw error
          })
        }
      }),
  },
]
