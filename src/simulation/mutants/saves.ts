import { GuardedContainer } from '../../items/containers/container.js'
import { HandoverChannel } from '../../items/saves/handover-channel.js'
import { OperationGate } from '../../items/saves/operation-gate.js'
import { SaveOwner } from '../../items/saves/save-owner.js'
import { SaveWriter } from '../../items/saves/save-writer.js'
import { SessionInventory } from '../../items/saves/session-inventory.js'
import { Settlement } from '../../items/withdrawals/core/settlement.js'
import type { Mutant } from './mutant.js'

const shared = { workload: 'saves', invariant: 'U2' } as const

/** Save sessions that skip one of the steps on which conservation depends. */
export const saveMutants: readonly Mutant[] = [
  {
    ...shared,
    name: 'an-unclean-save-is-loaded-without-asking-its-server',
    withinSeeds: 10,
    apply(run) {
      run.override(HandoverChannel.prototype, 'ask', () => async () => ({
        status: 'done',
        corrections: [],
        hasMore: false,
        awaited: [],
      }))
    },
  },
  {
    ...shared,
    name: 'a-save-is-handed-over-without-a-fence',
    withinSeeds: 10,
    apply(run) {
      run.override(SaveOwner.prototype, 'answer', (original) => {
        return function (this: SaveOwner, request, asker) {
          return original.call(Object.assign(this, { sessionOf: () => undefined }), request, asker)
        }
      })
    },
  },
  {
    ...shared,
    name: 'a-snapshot-does-not-wait-for-operations-in-flight',
    withinSeeds: 30,
    apply(run) {
      run.override(OperationGate.prototype, 'whenIdle', () => async (capture) => capture())
    },
  },
  {
    ...shared,
    name: 'a-stalled-write-is-forgotten',
    withinSeeds: 40,
    apply(run) {
      run.override(SaveWriter.prototype, 'write', (original) => {
        return function (this: SaveWriter, save) {
          return original.call(this, save).finally(() => Object.assign(this, { attempt: undefined }))
        }
      })
    },
  },
  {
    ...shared,
    name: 'a-save-omits-its-debts',
    withinSeeds: 40,
    apply(run) {
      run.override(SessionInventory.prototype, 'debts', () => () => [])
    },
  },
  {
    ...shared,
    name: 'a-refused-trade-keeps-the-payment',
    withinSeeds: 10,
    apply(run) {
      run.override(GuardedContainer.prototype, 'reverse', () => () => undefined)
    },
  },
  {
    ...shared,
    name: 'an-acknowledged-compensation-is-not-logged',
    withinSeeds: 40,
    apply(run) {
      run.override(Settlement.prototype, 'acknowledge', (original) => {
        return function (this: Settlement, id, nowMs) {
          return original.call(this, id, nowMs)
        }
      })
    },
  },
]
