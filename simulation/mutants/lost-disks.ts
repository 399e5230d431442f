import { MoveTallies } from '../../src/durable/checkpoints/move-tallies.js'
import { IdempotencyStore } from '../../src/items/storage/idempotency-store.js'
import { SaveNumbers } from '../../src/saves/handover/save-numbers.js'
import { ReplicationWait } from '../../src/saves/writing/replication-wait.js'
import type { Run } from '../run/run.js'
import type { Mutant } from './mutant.js'

const common = { invariant: 'U2', workload: 'saves+lost', withinSeeds: 40, weather: {} } as const

const withoutTallies = (run: Run) => run.override(MoveTallies.prototype, 'ofOperation', () => () => [])

/** Servers whose disk takes the knowledge of their unsaved moves with it. */
export const lostDiskMutants: readonly Mutant[] = [
  { ...common, name: 'moves-leave-no-tallies', apply: withoutTallies },
  {
    ...common,
    workload: 'claimed-saves+lost',
    name: 'moves-of-the-game-api-leave-no-tallies',
    apply: withoutTallies,
  },
  {
    withinSeeds: 12,
    invariant: 'F12',
    workload: 'disposables',
    name: 'moves-of-a-disposable-server-leave-no-tallies',
    apply: withoutTallies,
  },
  {
    ...common,
    workload: 'take-overs+lost',
    withinSeeds: 120,
    name: 'a-save-waits-for-no-peer',
    apply: (run) => run.override(ReplicationWait.prototype, 'wait', () => async () => undefined),
  },
  {
    ...common,
    invariant: 'U3',
    workload: 'repeated-ids+lost',
    name: 'a-tallied-move-keeps-its-id',
    apply: (run) => run.override(IdempotencyStore.prototype, 'releaseFor', () => () => false),
  },
  {
    ...common,
    workload: 'saves',
    name: 'a-number-is-recorded-ahead-of-its-save',
    apply: (run) =>
      run.override(SaveNumbers.prototype, 'record', (record) => {
        return function (this: SaveNumbers, scope, { line, number }) {
          record.call(this, scope, { line, number: number + 1 })
        }
      }),
  },
]
