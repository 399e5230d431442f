import { UndoableDeposits } from '../../durable/checkpoints/undoable-deposits.js'
import { IdleRights, type IdleRightsPorts } from '../../items/keepers/core/idle-rights.js'
import { RESTLESS } from '../run/sleep-sooner.js'
import type { Mutant } from './mutant.js'

interface Internals {
  readonly ports: IdleRightsPorts
  receiverFor(): string | undefined
}

export const keeperMutants: readonly Mutant[] = [
  {
    name: 'a-storage-falls-asleep-with-its-rights',
    invariant: 'P1',
    withinSeeds: 4,
    workload: 'mixed+keepers',
    replaceOptions: () => ({ dormancy: RESTLESS, operationsPerSecond: 2 }),
    apply: (run) => run.override(IdleRights.prototype, 'beforeSleep', () => () => true),
  },
  {
    // A keeper leaves itself out when it chooses a storage's keeper.
    name: 'keepers-pass-rights-to-and-fro',
    invariant: 'P2',
    alsoInvariants: ['C2'],
    withinSeeds: 4,
    workload: 'checkpoints+keepers',
    replaceOptions: ({ names }) => ({
      keepers: [0, 1],
      durability: names.map(() => 'group'),
      operationsPerSecond: 2,
    }),
    apply: (run) =>
      run.override(
        IdleRights.prototype as unknown as Internals,
        'receiverFor',
        () =>
          function (this: Internals) {
            return this.ports.keepers()[0]
          },
      ),
  },
  {
    name: 'a-keeper-gets-what-an-undo-needs',
    invariant: 'P3',
    withinSeeds: 4,
    workload: 'checkpoints+keepers',
    apply: (run) => run.override(UndoableDeposits.prototype, 'of', () => () => 0),
  },
]
