import { openingsOf } from '../../src/saves/core/save-envelope.js'
import type { SaveMark } from '../../src/saves/core/save-mark.js'
import { SaveLoader } from '../../src/saves/handover/save-loader.js'
import { SaveNumbers } from '../../src/saves/handover/save-numbers.js'
import type { SaveParts } from '../../src/saves/save-parts.js'
import { ClosedClaim } from '../../src/saves/session/closed-claim.js'
import type { SessionDriver } from '../../src/saves/session/session-driver.js'
import { SessionSnapshots } from '../../src/saves/session/session-snapshots.js'
import { StoreAdmission } from '../../src/saves/stores/store-admission.js'
import type { Mutant } from './mutant.js'

/** The private members that the mutants replace or read. */
interface Internals {
  readonly parts: SaveParts
  readonly session: SessionDriver
  claimable(): SaveMark | undefined
  secure(): Promise<void>
  takeOutOfStore(claim: { readonly loaded?: object }, signal: AbortSignal): Promise<boolean>
}

interface SnapshotsInternals {
  readonly parts: SaveParts
  readonly version: number | undefined
  announceLogout(mark: SaveMark): void
  confirmLogout(save: { readonly mark: SaveMark }): void
}

const internals = ClosedClaim.prototype as unknown as Internals
const common = { invariant: 'U21', alsoInvariants: ['U2'], workload: 'logins', withinSeeds: 120 } as const

/** Lets a login decide about its claim with some parts replaced. */
function misinformed(falsehoods: object): Mutant['apply'] {
  return (run) =>
    run.override(internals, 'claimable', (claimable) => {
      return function (this: Internals) {
        const parts = Object.create(this.parts, Object.getOwnPropertyDescriptors(falsehoods))
        return claimable.call(Object.create(this, { parts: { value: parts } }))
      }
    })
}

/** Logins that claim a closed save without one of the conditions for that. */
export const claimMutants: readonly Mutant[] = [
  {
    ...common,
    invariant: 'U7',
    name: 'a-claim-is-sent-ahead-of-its-mark',
    apply: (run) => run.override(internals, 'secure', () => async () => undefined),
  },
  {
    ...common,
    name: 'a-claim-expects-a-replaced-logout',
    apply(run) {
      const first = new Map<string, SaveMark | undefined>()
      run.override(internals, 'claimable', (claimable) => {
        return function (this: Internals) {
          const closed = claimable.call(this)
          first.set(this.session.key, first.get(this.session.key) ?? closed)
          return closed && first.get(this.session.key)
        }
      })
    },
  },
  {
    ...common,
    name: 'a-claim-precedes-the-reconciliation',
    apply: misinformed({ log: { isUnreconciled: () => false } }),
  },
  {
    ...common,
    name: 'a-claim-waits-for-a-sick-disk',
    apply: misinformed({ disk: { problem: undefined } }),
  },
  {
    ...common,
    name: 'a-claim-takes-a-save-from-before-the-restore',
    apply: misinformed({ latestRestore: () => undefined }),
  },
  {
    ...common,
    name: 'a-claim-goes-to-a-store-that-is-no-longer-admitted',
    apply: (run) =>
      run.override(StoreAdmission.prototype, 'admittedStore', (admitted) => {
        return function (this: StoreAdmission, scope) {
          return admitted.call(Object.create(this, { judge: { value: () => ({ kind: 'admit' }) } }), scope)
        }
      }),
  },
  {
    ...common,
    name: 'a-claim-takes-a-later-version-of-the-game',
    apply: (run) =>
      run.override(SaveNumbers.prototype, 'recordLogout', (record) => {
        return function (this: SaveNumbers, logout, stage) {
          record.call(this, { ...logout, gameVersion: 0 }, stage)
        }
      }),
  },
  {
    ...common,
    name: 'a-claim-takes-a-save-that-carries-marks',
    apply: (run) => {
      const snapshots = SessionSnapshots.prototype as unknown as SnapshotsInternals
      run.override(snapshots, 'announceLogout', () => {
        return function (this: SnapshotsInternals, mark) {
          this.parts.numbers.recordLogout({ mark, gameVersion: this.version ?? 0 })
        }
      })
      run.override(snapshots, 'confirmLogout', () => () => undefined)
    },
  },
  {
    ...common,
    name: 'an-unanswered-claim-is-forgotten',
    apply: (run) =>
      run.override(internals, 'takeOutOfStore', (takeOut) => {
        return async function (this: Internals, claim, signal) {
          return !claim.loaded || takeOut.call(this, claim, signal)
        }
      }),
  },
  {
    ...common,
    name: 'a-claim-is-forgotten-although-giving-it-back-has-failed',
    apply: (run) =>
      run.override(internals, 'takeOutOfStore', (takeOut) => {
        return async function (this: Internals, claim, signal) {
          await Promise.allSettled([takeOut.call(this, claim, signal)])
          return true
        }
      }),
  },
  {
    ...common,
    name: 'a-claim-stands-for-a-changed-state',
    apply: (run) =>
      run.override(ClosedClaim.prototype, 'confirm', (confirm) => {
        return function (this: ClosedClaim) {
          const { isStored } = this
          return confirm.call(this) || isStored
        }
      }),
  },
  {
    ...common,
    name: 'a-claim-does-not-count-as-a-session',
    apply: (run) =>
      run.override(SaveLoader.prototype, 'load', (load) => {
        return async function (this: SaveLoader) {
          const loaded = await load.call(this)
          if (loaded.mark?.isClean !== false || !openingsOf(loaded.state)) return loaded
          // Without the time of its logout, the last opening is taken for that of the open mark.
          const state = loaded.state as { openedBy: string }
          return { ...loaded, state: { ...state, openedBy: state.openedBy.replace(/[^:]*$/, '') } }
        }
      }),
  },
]
