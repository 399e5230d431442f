import { CheckpointLog } from '../../src/durable/checkpoints/checkpoint-log.js'
import { UnnumberedQueue } from '../../src/durable/commit/unnumbered-queue.js'
import { JournalledRequest } from '../../src/durable/requests/journalled-request.js'
import { RequestLog } from '../../src/durable/requests/request-log.js'
import { Consistency } from '../../src/items/levels/consistency.js'
import { ReceivedWrite } from '../../src/items/levels/received-writes.js'
import { UncheckedDeposits } from '../../src/items/retries/core/unchecked-deposits.js'
import { DuplicateWatch } from '../../src/items/retries/duplicate-watch.js'
import { TakeBack } from '../../src/items/retries/take-back.js'
import { IdempotencyStore } from '../../src/items/storage/idempotency-store.js'
import { PartitionImport } from '../../src/node/imports.js'
import { FreedIds } from '../../src/saves/handover/freed-ids.js'
import { operationToValue } from '../../src/state/operations/operation-cell.js'
import type { RunOptions } from '../run/options.js'
import type { Mutant } from './mutant.js'

const common = { withinSeeds: 10, workload: 'retries', invariant: 'W19' }
const ofVotes = { ...common, invariant: 'W29' }
const ofSaves = { withinSeeds: 30, workload: 'repeated-ids', invariant: 'U3' }
/** Only the writes of a world can be cut off from a server that a handover still reaches. */
const ofWorlds = {
  ...ofSaves,
  withinSeeds: 100,
  replaceOptions: ({ places }: RunOptions) => ({ places: places.filter(({ world }) => world !== undefined) }),
}
const ofRequests = { withinSeeds: 30, workload: 'requests', invariant: 'W21' }

export const retryMutants: readonly Mutant[] = [
  {
    ...ofVotes,
    name: 'a-deposit-is-spent-before-its-check',
    apply(run) {
      run.override(UncheckedDeposits.prototype, 'add', () => () => false)
    },
  },
  {
    ...ofVotes,
    name: 'a-check-is-answered-before-its-rival-is-written',
    withinSeeds: 40,
    apply(run) {
      run.override(DuplicateWatch.prototype, 'hasUnnumberedRival', () => () => false)
    },
  },
  {
    ...ofVotes,
    name: 'a-duplicate-is-spent-before-its-take-back',
    apply(run) {
      run.override(TakeBack.prototype, 'hold', () => () => undefined)
    },
  },
  {
    ...ofVotes,
    name: 'a-checked-deposit-stays-withheld',
    apply(run) {
      run.override(UncheckedDeposits.prototype, 'advance', (original) => {
        return function (nowMs) {
          return { ...original.call(this, nowMs), ended: [] }
        }
      })
    },
  },
  {
    ...common,
    name: 'a-duplicate-operation-goes-unnoticed',
    alsoInvariants: ['W29'],
    apply(run) {
      run.override(DuplicateWatch.prototype, 'changed', () => () => undefined)
    },
  },
  {
    ...common,
    name: 'a-duplicate-deposit-is-taken-back-again',
    alsoInvariants: ['W29'],
    apply(run) {
      run.override(TakeBack.prototype, 'note', (original) => {
        return function (place, cell, takenBack) {
          return { ...original.call(this, place, cell, takenBack), object: operationToValue(cell) }
        }
      })
    },
  },
  {
    ...common,
    name: 'the-receipt-of-a-retry-claims-every-level',
    apply(run) {
      run.override(Consistency.prototype, 'reached', (original) => {
        return function (group, level, options) {
          return original.call(this, group, group instanceof ReceivedWrite ? 'LOCAL' : level, options)
        }
      })
    },
  },
  {
    ...common,
    name: 'a-fold-erases-a-duplicate',
    workload: 'retired-ids',
    apply(run) {
      run.override(DuplicateWatch.prototype, 'mayForget', () => () => true)
    },
  },
  {
    ...ofSaves,
    name: 'only-a-reversal-frees-an-id',
    apply(run) {
      run.override(IdempotencyStore.prototype, 'release', (original) => {
        return function (operation, reversal) {
          if (reversal) original.call(this, operation, reversal)
        }
      })
    },
  },
  {
    ...ofWorlds,
    name: 'a-player-overtakes-the-undo',
    // Random faults disturb the one cut and crash that the workload's hunt prepares.
    weather: {},
    apply(run) {
      run.override(FreedIds.prototype, 'lagging', () => () => undefined)
    },
  },
  {
    ...ofWorlds,
    name: 'a-save-is-clean-before-its-undo-has-spread',
    apply(run) {
      run.override(FreedIds.prototype, 'areKnownEverywhere', () => () => true)
    },
  },
  {
    ...ofRequests,
    name: 'writes-of-an-earlier-start-count-as-replicated',
    apply(run) {
      run.override(UnnumberedQueue.prototype, 'isWaitingIn', () => () => false)
    },
  },
  {
    ...ofRequests,
    name: 'an-outcome-is-journalled-apart-from-its-write',
    apply(run) {
      run.override(JournalledRequest.prototype, 'record', (original) => {
        return function (index, outcome) {
          original.call(this, index, outcome)
        }
      })
    },
  },
  {
    ...ofRequests,
    name: 'a-restart-forgets-the-newest-instance',
    apply(run) {
      run.override(RequestLog.prototype, 'replay', (original) => {
        return function (type, tuple) {
          return original.call(this, type, tuple.slice(0, 6) as unknown as typeof tuple)
        }
      })
    },
  },
  {
    ...ofRequests,
    name: 'the-position-of-a-save-is-ignored',
    apply(run) {
      run.override(CheckpointLog.prototype, 'advancing', (original) => {
        return function (facts, _position, stage) {
          return original.call(this, facts, this.require(facts).at, stage)
        }
      })
    },
  },
  {
    ...ofRequests,
    name: 'an-import-begins-anew',
    apply(run) {
      run.override(PartitionImport.prototype, 'has', () => () => false)
    },
  },
]
