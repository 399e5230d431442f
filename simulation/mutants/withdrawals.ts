import { Committer } from '../../src/durable/commit/committer.js'
import { IdempotencyStore } from '../../src/items/storage/idempotency-store.js'
import { IdempotentCalls } from '../../src/items/storage/idempotent-calls.js'
import { Acquisitions } from '../../src/items/withdrawals/acquisitions.js'
import { Borrowing } from '../../src/items/withdrawals/core/borrowing.js'
import { Debts } from '../../src/items/withdrawals/core/debts.js'
import type { ItemPlace } from '../../src/items/withdrawals/core/effects.js'
import { ProvisionalIndex } from '../../src/items/withdrawals/core/provisional-index.js'
import { lowerIdResolver } from '../../src/items/withdrawals/core/resolver.js'
import { Settlement } from '../../src/items/withdrawals/core/settlement.js'
import type { SettlementConditions } from '../../src/items/withdrawals/core/settlement-conditions.js'
import type { AlsoWrite } from '../../src/items/withdrawals/core/withdraw-request.js'
import { WithdrawalDriver } from '../../src/items/withdrawals/withdrawal-driver.js'
import { WithdrawalDrivers } from '../../src/items/withdrawals/withdrawal-drivers.js'
import { CellKind } from '../../src/state/model/cell.js'
import { addQuantities } from '../../src/state/model/quantity.js'
import { notNegative, type Quantity } from '../../src/state/model/rights.js'
import type { EntryRow } from '../../src/state/model/rows.js'
import type { OwnWrite } from '../../src/state/partition/own-writes.js'
import { type Generation, OwnWrites } from '../../src/state/partition/own-writes.js'
import type { Partition } from '../../src/state/partition/partition.js'
import type { ProvisionalWithdrawal } from '../../src/state/partition/provisional.js'
import { CellTable } from '../../src/state/table/cell-table.js'
import type { Run } from '../run/run.js'
import { sameResolver } from './conditions.js'
import { neverFolds } from './folds.js'
import type { Mutant } from './mutant.js'

/** A method that is private to its class. */
type Methods = Record<string, (...args: never[]) => unknown>

/** Replaces a method whose name the type checker hides. */
function replace(
  run: Run,
  target: object,
  name: string,
  // biome-ignore lint/suspicious/noExplicitAny: what a private method takes cannot be named from outside
  create: (original: (...args: any[]) => any) => (this: any, ...args: any[]) => any,
): void {
  run.override(target as Methods, name, create as never)
}

function mutant(
  name: string,
  invariant: string,
  withinSeeds: number,
  apply: (run: Run) => void,
  alsoInvariants: readonly string[] = [],
): Mutant {
  return { name, invariant, alsoInvariants, withinSeeds, workload: 'withdrawals', apply }
}

/** A defect of how overdraws are settled, looked for where there are many. `weather`: the only faults. */
function afterOverdraws(settling: Mutant, weather: Mutant['weather'] = {}): Mutant {
  return { ...settling, workload: 'overdraw-hunt', withinSeeds: 10, weather, replaceOptions: sameResolver }
}

/** Changes what every node of the run believes about itself and others. */
function misjudges(run: Run, change: Partial<SettlementConditions>): void {
  replace(run, WithdrawalDrivers.prototype, 'create', (original) => {
    return function (partition: Partition) {
      const { conditions } = this.options
      const options = { ...this.options, conditions: (of: Partition) => ({ ...conditions(of), ...change }) }
      return original.call({ ...this, options }, partition)
    }
  })
}

type Entry = { readonly partition: Partition }

const rightsMutants: readonly Mutant[] = [
  mutant(
    'a-backed-withdrawal-may-overdraw',
    'W13',
    30,
    (run) => {
      replace(run, Settlement.prototype, 'tryWithdraw', (original) => {
        return function (this: Entry, entry: EntryRow, amount: Quantity, alsoWrite?: AlsoWrite) {
          const { own, table } = this.partition
          if (own.rights(entry) >= amount || table.total(entry) < amount)
            return original.call(this, entry, amount, alsoWrite)
          own.batch([{ entry, withdrawn: amount }, ...(alsoWrite ? [alsoWrite()] : [])])
          return true
        }
      })
    },
    ['C2', 'W9'],
  ),
  mutant('a-grant-to-oneself-mints-rights', 'W13', 30, (run) => {
    replace(run, Settlement.prototype, 'tryWithdraw', (original) => {
      return function (this: Entry, entry: EntryRow, amount: Quantity, ...rest: unknown[]) {
        const { own, table } = this.partition
        const missing = Number(amount) - Number(own.rights(entry))
        // T[i][i], counted where it arrives and not where it leaves.
        if (missing > 0 && table.total(entry) >= amount) table.addRightsElsewhere(entry, -missing)
        return original.call(this, entry, amount, ...rest)
      }
    })
  }),
  mutant(
    'a-donor-keeps-what-it-grants',
    'W13',
    20,
    (run) => {
      run.override(CellTable.prototype, 'addRightsElsewhere', (original) => {
        return function (this: CellTable, entry, amount) {
          if (amount < 0) original.call(this, entry, amount)
        }
      })
    },
    ['A1', 'W4'],
  ),
  mutant('a-request-that-comes-again-grants-again', 'W15', 60, (run) => {
    run.override(Settlement.prototype, 'borrowAsked', (original) => {
      return function (this: Settlement, from, ask, nowMs) {
        const { own } = (this as unknown as Entry).partition
        const granted = own.grantedTotal(entryOf(this, ask), from)
        original.call(this, from, { ...ask, target: addQuantities(ask.target, granted) }, nowMs)
      }
    })
  }),
  mutant('each-donor-is-asked-for-all', 'W17', 40, (run) => {
    replace(run, Borrowing.prototype, 'underWay', () => () => 0)
  }),
  mutant('requests-for-rights-never-expire', 'W9', 80, (run) => {
    run.override(Borrowing.prototype, 'expire', () => {
      return () => undefined
    })
  }),
  mutant(
    'a-waiting-call-never-times-out',
    'W28',
    60,
    (run) => {
      run.override(Acquisitions.prototype, 'acquire', (original) => {
        return function (this: Acquisitions, wanted, limit, write) {
          return original.call(this, wanted, { ...limit, timeoutMs: 2 ** 30 }, write) as never
        }
      })
    },
    ['N1', 'O1'],
  ),
]

/** Grants of servers that lose their power before their disk has them. */
const persistenceMutants: readonly Mutant[] = [
  {
    // A grant counts as durable too early. After a crash the donor has the rights again, and the receiver can spend
    // them too.
    name: 'rights-are-spent-before-they-are-persisted',
    invariant: 'J1',
    alsoInvariants: ['J3', 'W13'],
    withinSeeds: 40,
    workload: 'grant-hunt',
    apply(run) {
      replace(run, Committer.prototype, 'run', (original) => {
        return function () {
          original.call(this)
          const numbered: readonly { flush: { generation: Generation } }[] = this.flight?.numbered ?? []
          const grants = numbered.some(({ flush }) => flush.generation.some(({ granted }) => granted))
          if (grants) this.durable(this.flight.position)
        }
      })
    },
  },
  {
    name: 'a-grant-is-answered-before-it-is-journalled',
    invariant: 'J1',
    withinSeeds: 40,
    workload: 'grant-hunt',
    apply(run) {
      replace(run, WithdrawalDriver.prototype, 'carryOut', (original) => {
        return function () {
          const { effects } = this.settlement
          for (const effect of effects.take()) {
            if (effect.type === 'answer') this.perform(effect)
            else effects.add(effect)
          }
          original.call(this)
        }
      })
    },
  },
]

const GIVEN_BACK_LATER_MS = 1_000

const settlementMutants: readonly Mutant[] = [
  afterOverdraws(
    mutant('every-server-compensates-a-loser', 'W5', 40, (run) => {
      replace(run, Debts.prototype, 'maySettle', () => () => true)
    }),
  ),
  afterOverdraws(
    mutant(
      'a-compensation-is-forgotten-in-a-crash',
      'W3',
      80,
      (run) => {
        // The withdrawal is closed at once, the items come back a while later: two writes instead of one batch.
        replace(run, Settlement.prototype, 'close', (original) => {
          return function (withdrawal, state, counter, nowMs) {
            if (state !== 'compensated') return original.call(this, withdrawal, state, counter, nowMs)
            const { own } = this.partition
            const { batch } = own
            own.batch = (writes: readonly OwnWrite[]) =>
              batch.call(
                own,
                writes.filter((write) => write !== counter),
              )
            try {
              original.call(this, withdrawal, state, counter, nowMs)
            } finally {
              own.batch = batch
            }
            const server = run.cluster.servers[run.cluster.kernel.owner?.server ?? 0]!
            const { generation } = server
            run.cluster.after(GIVEN_BACK_LATER_MS, () => {
              run.cluster.within(server, () => {
                if (server.generation === generation) this.partition.own.batch([counter])
              })
            })
          }
        })
      },
      ['W13', 'C1', 'W4'],
    ),
    { crash: 12 },
  ),
  afterOverdraws(
    mutant('the-earliest-withdrawal-loses', 'W16', 80, (run) => {
      run.override(
        lowerIdResolver,
        'resolve',
        () => (local, remote) => (local.id < remote.id ? remote : local),
      )
    }),
  ),
  afterOverdraws(
    mutant(
      'one-more-than-the-overdraw-is-compensated',
      'W16',
      80,
      (run) => {
        run.override(Debts.prototype, 'overdraw', (original) => {
          return function (this: Debts, entry) {
            const overdraw = original.call(this, entry)
            return overdraw === 0 ? 0 : addQuantities(overdraw, 5)
          }
        })
      },
      ['W4'],
    ),
  ),
  afterOverdraws(
    mutant('a-compensation-is-told-once', 'W11', 120, (run) => {
      replace(run, WithdrawalDrivers.prototype, 'reportAgain', () => () => undefined)
    }),
    { crash: 12 },
  ),
  afterOverdraws(
    mutant('an-acknowledged-compensation-is-told-again', 'W11', 120, (run) => {
      run.override(Settlement.prototype, 'acknowledge', () => {
        return function (this: Settlement, id) {
          return this.unacknowledged().some((withdrawal) => withdrawal.id === id)
        }
      })
    }),
    { crash: 12 },
  ),
  {
    ...mutant('a-partial-view-compensates', 'W4', 10, (run) => {
      run.override(Debts.prototype, 'overdraw', () => {
        return function (this: Debts, entry) {
          return notNegative(-(this as unknown as Entry).partition.table.total(entry))
        }
      })
    }),
    workload: 'partial-view-hunt',
  },
  mutant(
    'confirmed-without-cover',
    'W13',
    30,
    (run) => {
      run.override(Debts.prototype, 'uncovered', () => () => 0)
    },
    ['C2'],
  ),
  afterOverdraws(
    mutant('a-compensation-returns-one-item-more', 'W8', 20, (run) => {
      run.override(OwnWrites.prototype, 'batch', (original) => {
        return function (this: OwnWrites, writes) {
          const raised = writes.map((write) =>
            write.compensated ? { ...write, compensated: addQuantities(write.compensated, 1) } : write,
          )
          original.call(this, raised)
        }
      })
    }),
    {},
  ),
  mutant(
    'settles-and-spends-before-it-is-certain',
    'W7',
    150,
    (run) => {
      misjudges(run, { isCertain: () => true })
    },
    ['W13', 'W8', 'C1'],
  ),
  {
    ...mutant('former-withdrawals-are-settled-before-all-is-known', 'W6', 20, (run) => {
      misjudges(run, { knowsFormer: () => true })
    }),
    workload: 'former-hunt',
  },
  afterOverdraws(
    mutant('unnumbered-withdrawals-stay-with-the-former-replica', 'W6', 40, (run) => {
      replace(run, ProvisionalIndex.prototype, 'keep', (original) => {
        const makers = new Map<string, string>()
        return function (item: EntryRow, withdrawal: ProvisionalWithdrawal, expiresAtMs: number) {
          const replica = makers.get(withdrawal.id) ?? withdrawal.replica
          makers.set(withdrawal.id, replica)
          original.call(this, item, { ...withdrawal, replica }, expiresAtMs)
        }
      })
    }),
    { restore: 12 },
  ),
  afterOverdraws(
    mutant('former-withdrawals-stay-open', 'W9', 60, (run) => {
      neverFolds(run)
      misjudges(run, { knowsFormer: () => false })
    }),
    { wipe: 8 },
  ),
]

const onceMutants: readonly Mutant[] = [
  mutant(
    'an-operation-id-is-forgotten-at-a-restart',
    'W12',
    60,
    (run) => {
      run.override(IdempotencyStore.prototype, 'find', (original) => {
        const seen = new WeakMap<IdempotencyStore, Set<string>>()
        return function (this: IdempotencyStore, call) {
          const known = seen.get(this) ?? new Set()
          seen.set(this, known)
          const isOld = !known.has(call.operationId)
          known.add(call.operationId)
          return isOld ? undefined : original.call(this, call)
        }
      })
    },
    ['C1'],
  ),
  mutant(
    'an-id-that-waits-is-taken-up-in-another-way',
    'W12',
    60,
    (run) => {
      run.override(IdempotentCalls.prototype, 'isUsed', () => () => false)
      run.override(IdempotentCalls.prototype, 'alone', () => {
        return (_call, work) => work()
      })
    },
    ['C1'],
  ),
  mutant(
    'a-batch-is-written-in-pieces',
    'W14',
    40,
    (run) => {
      run.override(OwnWrites.prototype, 'batch', (original) => {
        return function (this: OwnWrites, writes) {
          for (const write of writes) {
            original.call(this, [write])
            ;(this as unknown as { closeGeneration(): void }).closeGeneration()
          }
        }
      })
    },
    ['C1', 'W3', 'W8', 'W13', 'W12'],
  ),
]

export const withdrawalMutants: readonly Mutant[] = [
  ...rightsMutants,
  ...persistenceMutants,
  ...settlementMutants,
  ...onceMutants,
]

function entryOf(settlement: Settlement, { item, storage }: ItemPlace): EntryRow {
  const { table } = (settlement as unknown as Entry).partition
  return table.entry(table.namespace(CellKind.counter, storage), item)
}
