import { GuardedContainer } from '../../src/items/containers/guarded-container.js'
import { Settlement } from '../../src/items/withdrawals/core/settlement.js'
import { HandoverChannel } from '../../src/saves/handover/handover-channel.js'
import { InheritedMarks } from '../../src/saves/handover/inherited-marks.js'
import { OwnerWatch } from '../../src/saves/handover/owner-watch.js'
import { SaveLoader } from '../../src/saves/handover/save-loader.js'
import { SaveOwner } from '../../src/saves/handover/save-owner.js'
import { SessionGate } from '../../src/saves/hold/session-gate.js'
import { SessionInventory } from '../../src/saves/inventory/session-inventory.js'
import { RemoteCarriedMarks } from '../../src/saves/remote/remote-carried-marks.js'
import { RemoteGames } from '../../src/saves/remote/remote-games.js'
import { RemoteSessions } from '../../src/saves/remote/remote-sessions.js'
import { StrandedSaves } from '../../src/saves/remote/stranded-saves.js'
import { SessionDriver, type SessionEvents } from '../../src/saves/session/session-driver.js'
import { PendingLogouts } from '../../src/saves/writing/pending-logouts.js'
import { SaveWriter } from '../../src/saves/writing/save-writer.js'
import { RevisionStore } from '../workloads/revision-store.js'
import type { Mutant } from './mutant.js'

const shared = { workload: 'saves', invariant: 'U2' } as const
const ofTakeOvers = { workload: 'take-overs', invariant: 'U2', withinSeeds: 60 } as const
const ofClaims = { workload: 'claimed-saves', invariant: 'U2', withinSeeds: 60 } as const
const ofFair = { workload: 'fair', withinSeeds: 40 } as const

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
        undone: [],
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
      run.override(SessionGate.prototype, 'whenIdle', () => async (capture) => capture())
    },
  },
  {
    ...shared,
    name: 'a-stalled-write-is-forgotten',
    withinSeeds: 40,
    apply(run) {
      run.override(SaveWriter.prototype, 'write', (original) => {
        return function (this: SaveWriter, save) {
          return original.call(this, save).finally(() => this.handle({ kind: 'abandoned' }))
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
      run.override(GuardedContainer.prototype, 'reverse', () => (_before, after) => after)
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
  {
    ...ofTakeOvers,
    name: 'a-take-over-proves-that-a-clean-save-was-stored',
    apply(run) {
      run.override(SaveWriter.prototype, 'handle', (original) => {
        return function (this: SaveWriter, event) {
          return original.call(this, event.kind === 'read' ? { ...event, carried: [] } : event)
        }
      })
    },
  },
  {
    ...ofTakeOvers,
    name: 'an-owner-undoes-back-to-its-last-acknowledged-save',
    apply(run) {
      run.override(SessionDriver.prototype, 'replaced', (original) => {
        return function (this: SessionDriver, replacement, inDoubt) {
          const error = original.call(this, replacement, inDoubt)
          const { events, writer } = this as unknown as { events: SessionEvents; writer: SaveWriter }
          if (writer.saved) events.overwritten(writer.saved)
          return error
        }
      })
    },
  },
  {
    ...ofTakeOvers,
    name: 'a-save-drops-its-carried-marks',
    apply(run) {
      run.override(InheritedMarks.prototype, 'adopt', (original) => {
        return function (this: InheritedMarks, loaded) {
          original.call(this, { ...loaded, carried: loaded.isTakeOver ? loaded.carried : [] })
        }
      })
    },
  },
  {
    ...ofTakeOvers,
    name: 'a-login-waits-for-a-silent-owner',
    invariant: 'U4',
    apply(run) {
      run.override(SaveLoader.prototype, 'load', (original) => {
        return function (this: SaveLoader) {
          return original.call(Object.assign(this, { options: { timeoutMs: 0 } }))
        }
      })
    },
  },
  {
    ...ofTakeOvers,
    name: 'a-silent-owner-counts-as-ended',
    invariant: 'U5',
    apply(run) {
      run.override(OwnerWatch.prototype, 'hasEnded', () => () => true)
    },
  },
  {
    ...ofTakeOvers,
    name: 'a-silence-never-counts',
    invariant: 'U4',
    apply(run) {
      run.override(SaveLoader.prototype, 'load', (original) => {
        return function (this: SaveLoader) {
          const { options } = this as unknown as { options: { takeOverSilentAfterMs?: number } }
          options.takeOverSilentAfterMs &&= Number.MAX_SAFE_INTEGER
          return original.call(this)
        }
      })
    },
  },
  {
    ...ofTakeOvers,
    name: 'an-outage-discards-a-logout',
    invariant: 'U6',
    apply(run) {
      run.override(PendingLogouts.prototype, 'reserve', () => () => undefined)
    },
  },
  {
    ...ofTakeOvers,
    name: 'an-undo-precedes-the-swap',
    apply(run) {
      run.override(SaveLoader.prototype, 'load', (original) => {
        return function (this: SaveLoader) {
          return original.call(Object.assign(this, { fenceStore: async () => false }))
        }
      })
    },
  },
  {
    ...ofFair,
    name: 'a-snapshot-overtakes-an-awaited-move',
    invariant: 'U8',
    apply(run) {
      run.override(SessionGate.prototype, 'move', () => (call) => call(() => undefined))
    },
  },
  {
    ...ofFair,
    name: 'a-debt-misses-a-worn-item',
    invariant: 'U9',
    apply(run) {
      run.override(SessionInventory.prototype, 'settle', (original) => {
        return function (this: SessionInventory) {
          const { options } = this as unknown as { options: object }
          Object.assign(this, { options: { ...options, identityComponent: undefined } })
          original.call(this)
        }
      })
    },
  },
  {
    ...ofFair,
    name: 'a-read-proves-that-a-write-is-durable',
    invariant: 'U10',
    apply(run) {
      run.override(SaveWriter.prototype, 'handle', (original) => {
        return function (this: SaveWriter, event) {
          const next = original.call(this, event)
          return next?.kind === 'write-back' ? original.call(this, { kind: 'acknowledged' }) : next
        }
      })
    },
  },
  {
    ...ofClaims,
    name: 'a-store-compares-the-mark-of-a-remote-session',
    apply(run) {
      run.override(RevisionStore.prototype, 'hasRevisionOf', () => {
        return function (this: RevisionStore, row) {
          return this.row.mark === row.mark
        }
      })
    },
  },
  {
    ...ofClaims,
    name: 'a-remote-login-drops-its-carried-marks',
    apply(run) {
      run.override(RemoteSessions.prototype, 'open', (original) => {
        return function (this: RemoteSessions, scope, save, options) {
          return original.call(this, scope, save && { ...save, carried: [] }, options)
        }
      })
    },
  },
  {
    ...ofClaims,
    name: 'an-owner-is-released-before-its-corrections-are-saved',
    apply(run) {
      run.override(RemoteCarriedMarks.prototype, 'poll', (original) => {
        return function (this: RemoteCarriedMarks, mark) {
          const outcome = original.call(this, mark)
          if (outcome) this.stored(mark, outcome.state)
          return outcome
        }
      })
    },
  },
  {
    ...ofClaims,
    name: 'a-remote-login-waits-for-a-silent-owner',
    invariant: 'U4',
    apply(run) {
      run.override(RemoteSessions.prototype, 'open', (original) => {
        return function (this: RemoteSessions, scope, save, options) {
          return original.call(this, scope, save, { ...options, takeOverAfterMs: undefined })
        }
      })
    },
  },
  {
    ...ofClaims,
    name: 'a-node-that-answers-speaks-for-its-game',
    invariant: 'U5',
    apply(run) {
      run.override(RemoteGames.prototype, 'recall', (original) => {
        return function (this: RemoteGames, mark, holder) {
          original.call(this, mark, holder)
          return true
        }
      })
    },
  },
  {
    ...ofClaims,
    name: 'a-game-is-silent-although-it-saves',
    invariant: 'U5',
    apply(run) {
      run.override(RemoteSessions.prototype, 'recall', (original) => {
        return function (this: RemoteSessions, session, login) {
          return original.call(this, session, { ...login, revision: session })
        }
      })
    },
  },
  {
    ...ofClaims,
    name: 'a-game-is-never-asked-to-close',
    apply(run) {
      run.override(RemoteGames.prototype, 'attend', () => () => [])
    },
  },
  {
    ...ofClaims,
    name: 'a-stranded-save-waits-for-its-player',
    apply(run) {
      run.override(StrandedSaves.prototype, 'next', () => async () => [])
    },
  },
  {
    ...ofClaims,
    name: 'a-stranded-save-is-released-unread',
    apply(run) {
      run.override(StrandedSaves.prototype, 'next', (original) => {
        return async function (this: StrandedSaves, holder, skipped) {
          for (const { checkpoint } of await original.call(this, holder, skipped)) this.release(checkpoint)
          return []
        }
      })
    },
  },
]
