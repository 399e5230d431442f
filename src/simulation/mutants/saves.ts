import { HandoverChannel } from '../../items/saves/handover-channel.js'
import { OperationGate } from '../../items/saves/operation-gate.js'
import { SaveOwner } from '../../items/saves/save-owner.js'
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
