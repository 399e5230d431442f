import { UndoableDeposits } from '../../src/durable/checkpoints/undoable-deposits.js'
import { IdleRights, type IdleRightsPorts } from '../../src/items/keepers/core/idle-rights.js'
import { KeeperWatch } from '../../src/items/keepers/core/keeper-watch.js'
import { Keepers } from '../../src/items/keepers/keepers.js'
import { HandOver } from '../../src/items/withdrawals/hand-over.js'
import { Membership } from '../../src/mesh/gossip/core/membership.js'
import { NO_FAULTS } from '../faults/draw-faults.js'
import { RESTLESS } from '../run/sleep-sooner.js'
import { KeeperRetirement } from '../workloads/keeper-retirement.js'
import type { Mutant } from './mutant.js'

interface Internals {
  readonly ports: IdleRightsPorts
  receiverFor(): string | undefined
}

const ofUpkeep = { workload: 'keeper-upkeep', withinSeeds: 12, weather: NO_FAULTS } as const

export const keeperMutants: readonly Mutant[] = [
  {
    // This is the operator's mistake and not the product's. It shows why the recipe asks for a look at the members.
    name: 'a-keeper-is-retired-beside-an-unknown-server',
    invariant: 'P7',
    withinSeeds: 8,
    workload: 'keeper-retirement',
    apply: (run) => run.override(KeeperRetirement.prototype, 'mayRetire', () => () => true),
  },
  {
    name: 'a-storage-falls-asleep-with-its-rights',
    invariant: 'P1',
    withinSeeds: 4,
    workload: 'mixed+keepers',
    replaceOptions: () => ({ dormancy: RESTLESS, operationsPerSecond: 2 }),
    apply: (run) => run.override(IdleRights.prototype, 'beforeSleep', () => () => true),
  },
  {
    name: 'a-preload-outlasts-its-signal',
    invariant: 'P1',
    withinSeeds: 4,
    workload: 'withdrawals+keepers',
    apply(run) {
      run.override(IdleRights.prototype, 'use', (use) => {
        return function (this: IdleRights, name) {
          use.call(this, name)
          return () => undefined
        }
      })
    },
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
  {
    // The undo log is asked only about the name that the item had when the run began.
    name: 'a-keeper-gets-what-an-undo-needs-of-a-renamed-item',
    invariant: 'P3',
    withinSeeds: 12,
    workload: 'renamed-saves+keepers',
    apply: (run) =>
      run.override(
        Keepers.prototype,
        'spare',
        (spare) =>
          function (this: Keepers, partition, entry) {
            const isRenamed = [...run.renamed.values()].includes(partition.table.keyOf(entry))
            return isRenamed ? partition.own.rights(entry) : spare.call(this, partition, entry)
          },
      ),
  },
  {
    ...ofUpkeep,
    name: 'a-keeper-is-trusted-without-an-acknowledgement',
    invariant: 'P4',
    apply: (run) =>
      run.override(
        KeeperWatch.prototype,
        'confirm',
        (confirm) =>
          function (this: KeeperWatch, server) {
            return confirm.call(this, server) || this.has(server)
          },
      ),
  },
  {
    ...ofUpkeep,
    name: 'a-stop-hands-over-to-a-keeper-with-a-full-disk',
    invariant: 'P4',
    apply: (run) => run.override(KeeperWatch.prototype, 'hasAnswered', () => () => true),
  },
  {
    ...ofUpkeep,
    name: 'a-hand-over-outlasts-a-restart',
    invariant: 'P5',
    replaceOptions: ({ node }) => ({ node: { ...node, rejoinGraceMs: 3_000 } }),
    apply: (run) => run.override(Membership.prototype, 'startsOf', () => () => undefined),
  },
  {
    ...ofUpkeep,
    name: 'a-stop-keeps-its-rights-in-silence',
    invariant: 'P6',
    apply: (run) => run.override(HandOver.prototype, 'hasSpareRights', () => async () => false),
  },
]
