import { RenamedIds } from '../../src/base/model/items/item-names.js'
import { Debts } from '../../src/items/withdrawals/core/debts.js'
import { ItemEntries } from '../../src/items/withdrawals/core/item-entries.js'
import type { OwnWrites } from '../../src/state/partition/own-writes.js'
import type { Mutant } from './mutant.js'

const workload = 'renames'
const LATER_MS = 300

/** One server goes on as if nothing had been renamed. */
const ignoresRenames: Mutant = {
  name: 'a-server-ignores-renames',
  invariant: 'C4',
  alsoInvariants: ['C1', 'W14'],
  withinSeeds: 10,
  workload,
  apply(run) {
    run.override(RenamedIds.prototype, 'replace', (original) => {
      return function (this: RenamedIds, ...known) {
        if (run.cluster.kernel.owner?.server !== 0) original.apply(this, known)
      }
    })
  },
}

/** What is moved to the new name arrives there a while later. A crash may come between. */
const inTwoSteps: Mutant = {
  name: 'a-renamed-item-moves-in-two-steps',
  invariant: 'C1',
  alsoInvariants: ['W14', 'W13', 'W4', 'W16'],
  withinSeeds: 40,
  workload,
  weather: { crash: 12 },
  apply(run) {
    const target = Debts.prototype as unknown as { move(from: number, to: number, amount: number): void }
    run.override(target, 'move', () => {
      return function (from, to, amount) {
        if (amount <= 0) return
        const { own } = (this as unknown as { partition: { own: OwnWrites } }).partition
        own.withdraw(from as never, amount)
        const server = run.cluster.servers[run.cluster.kernel.owner?.server ?? 0]!
        const { generation } = server
        run.cluster.after(LATER_MS, () => {
          run.cluster.within(server, () => {
            if (server.generation === generation) own.deposit(to as never, amount)
          })
        })
      }
    })
  },
}

/** What is stored under a former name is counted, and stays there. */
const formerNamesAreMissed: Mutant = {
  name: 'what-has-a-former-name-stays-there',
  invariant: 'C4',
  workload: 'items',
  withinSeeds: 10,
  apply(run) {
    run.override(ItemEntries.prototype, 'step', () => () => [])
  },
}

/** One server goes on counting upper-case ids as separate items. */
const ignoresUpperCase: Mutant = {
  ...ignoresRenames,
  name: 'a-server-ignores-merged-upper-case',
  workload: 'upper-case',
}

export const renameMutants: readonly Mutant[] = [
  ignoresUpperCase,
  ignoresRenames,
  inTwoSteps,
  formerNamesAreMissed,
]
