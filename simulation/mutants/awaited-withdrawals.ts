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
    alsoInvariants: ['C2'],
    name: 'a-late-timeout-refunds-the-items',
    apply: (run) =>
      run.override(Storage.prototype, 'withdraw', (withdraw) => {
        return function (this: Storage, item, amount, options) {
          return withdraw.call(this, item, amount, options).catch((error: SiloMeshError) => {
            // A full disk would refuse the refund.
            if (error.withdrawal && !(error.cause instanceof SiloMeshError)) this.deposit(item, amount)
            throw error
          })
        }
      }),
  },
]
