import { MessageType } from '../../src/base/codec/message-type.js'
import { ScopeLineReader } from '../../src/desk/scope-lines.js'
import { CheckpointLog } from '../../src/durable/checkpoints/checkpoint-log.js'
import { parseMark } from '../../src/durable/checkpoints/mark.js'
import { marksFromTuple } from '../../src/durable/checkpoints/scope-marks.js'
import { UnsavedInsertions } from '../../src/durable/checkpoints/unsaved-insertions.js'
import type { MoveLine } from '../../src/items/checkpoints/core/lacked-moves.js'
import { Debts } from '../../src/items/withdrawals/core/debts.js'
import { Settlement } from '../../src/items/withdrawals/core/settlement.js'
import { WithheldRights } from '../../src/items/withdrawals/core/withheld-rights.js'
import { SaveLoader } from '../../src/saves/handover/save-loader.js'
import { InsertionRelease } from '../../src/saves/offline/insertion-release.js'
import { OfflineReconciler } from '../../src/saves/offline/offline-reconciler.js'
import { RemoteSessions } from '../../src/saves/remote/remote-sessions.js'
import { RefusedState } from '../../src/saves/writing/refused-state.js'
import { SaveSchedule } from '../../src/saves/writing/save-schedule.js'
import { addQuantities } from '../../src/state/model/quantity.js'
import type { Mutant } from './mutant.js'

const common = { invariant: 'U15', workload: 'cheats', withinSeeds: 12 } as const

export const withholdingMutants: readonly Mutant[] = [
  {
    ...common,
    name: 'a-session-spends-the-insertions-of-others',
    apply: (run) =>
      run.override(WithheldRights.prototype, 'from', (from) => {
        return function (this: WithheldRights, entry, spender) {
          return spender === undefined ? from.call(this, entry) : 0
        }
      }),
  },
  {
    ...common,
    workload: 'claimed-saves',
    withinSeeds: 30,
    name: 'a-game-asks-for-insertions-in-vain',
    apply: (run) =>
      run.override(RemoteSessions.prototype, 'open', (open) => {
        return function (this: RemoteSessions, scope, save, options) {
          return open.call(this, scope, save, { ...options, withholdUnsaved: false })
        }
      }),
  },
  {
    ...common,
    workload: 'engines',
    name: 'an-engine-withholds-nothing',
    apply: (run) =>
      run.override(RemoteSessions.prototype, 'open', (open) => {
        return function (this: RemoteSessions, scope, save, options) {
          return open.call(this, scope, save, { ...options, withholdUnsaved: false })
        }
      }),
  },
  {
    ...common,
    workload: 'engines',
    withinSeeds: 30,
    name: 'a-crash-in-an-undo-frees-its-insertions',
    apply: (run) =>
      run.override(CheckpointLog.prototype, 'replay', (replay) => {
        return function (this: CheckpointLog, type, tuple) {
          if (type !== MessageType.withholdingCheckpoints) return replay.call(this, type, tuple)
          const { marks, scope } = marksFromTuple(tuple)
          this.apply({
            scope,
            marks: marks.map(({ withholds, ...mark }) => ({
              ...mark,
              ...(mark.stage && withholds && { withholds }),
            })),
          })
          return true
        }
      }),
  },
  {
    ...common,
    invariant: 'U22',
    workload: 'engines',
    name: 'an-outdated-save-counts-only-the-lines-of-its-owner',
    apply: (run) =>
      run.override(ScopeLineReader.prototype, 'since', (since) => {
        return async function (this: ScopeLineReader, save) {
          const read = await since.call(this, save)
          const owner = parseMark(save.checkpoint.text)!.serverId
          return { ...read, lines: read.lines.filter((line: MoveLine) => line.serverId === owner) }
        }
      }),
  },
  {
    ...common,
    name: 'an-insertion-is-lent',
    apply: (run) =>
      run.override(Settlement.prototype, 'grantable', (grantable) => {
        return function (this: Settlement, entry) {
          return addQuantities(grantable.call(this, entry), this.withheld.from(entry))
        }
      }),
  },
  {
    ...common,
    invariant: 'W27',
    name: 'an-unsaved-insertion-confirms-a-withdrawal',
    apply: (run) => run.override(Debts.prototype, 'uncovered', () => Debts.prototype.of),
  },
  {
    ...common,
    invariant: 'W27',
    name: 'an-unsaved-insertion-is-lent-for-a-debt',
    apply: (run) =>
      run.override(Settlement.prototype, 'borrowAsked', (borrowAsked) => {
        return function (this: Settlement, from, ask, nowMs) {
          if (ask.purpose === 'debt') this.withheld.from = () => 0
          borrowAsked.call(this, from, ask, nowMs)
          Reflect.deleteProperty(this.withheld, 'from')
        }
      }),
  },
  {
    ...common,
    invariant: 'W27',
    alsoInvariants: ['U15'],
    name: 'an-undo-leaves-what-offsets-a-withdrawal',
    apply: (run) => run.override(Debts.prototype, 'undoable', () => Debts.prototype.spendable),
  },
  {
    ...common,
    name: 'a-stored-save-frees-later-insertions',
    apply: (run) => run.override(CheckpointLog.prototype, 'unsavedMoves', () => () => []),
  },
  {
    ...common,
    name: 'a-restart-forgets-the-insertions',
    withinSeeds: 40,
    apply: (run) =>
      run.override(UnsavedInsertions.prototype, 'recount', (recount) => {
        return function (this: UnsavedInsertions, scope) {
          if (this.saves) recount.call(this, scope)
        }
      }),
  },
  {
    ...common,
    name: 'a-lone-restart-finalises-a-save-with-an-insertion',
    apply: (run) =>
      run.override(
        SaveLoader.prototype as unknown as { needsPeer(): boolean },
        'needsPeer',
        () => () => false,
      ),
  },
  {
    ...common,
    name: 'a-take-hastens-no-save',
    apply: (run) => run.override(SaveSchedule.prototype, 'hasten', () => () => {}),
  },
  {
    ...common,
    name: 'a-take-waits-for-a-failing-save',
    apply: (run) => run.override(InsertionRelease.prototype, 'isFailing', () => () => false),
  },
  {
    ...common,
    name: 'a-cheat-keeps-an-insertion-by-staying',
    apply: (run) => run.override(RefusedState.prototype, 'judge', () => () => 'other-cause' as const),
  },
  {
    ...common,
    name: 'an-abandoned-insertion-stays-locked',
    apply: (run) => run.override(OfflineReconciler.prototype, 'reconcileOne', () => async () => {}),
  },
]
