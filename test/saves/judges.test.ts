import t from 'tap'
import { judgeWait } from '../../src/saves/core/handover.js'
import {
  judgeMark,
  judgeScope,
  type MarkLogFacts,
  type ScopeFacts,
} from '../../src/saves/core/owner-rules.js'
import { chooseOpenAction, type OpenRequestFacts } from '../../src/saves/core/remote-save.js'
import { MOVED, makeSaveMark, parseSaveMark, type SaveMark } from '../../src/saves/core/save-mark.js'
import { judgeStored } from '../../src/saves/core/stored-save.js'

const NEVER = Number.POSITIVE_INFINITY

t.test('judgeWait: what a login does about an owner that has not handed over', async (t) => {
  for (const [reason, isLate, untilTakeOverMs, isAccepted, verdict] of [
    ['unreachable', false, 500, false, 'wait'],
    ['unreachable', false, 0, false, 'take-over'],
    ['busy', true, 0.5, false, 'take-over'],
    ['unreachable', true, 50_000, false, 'give-up'],
    ['unreachable', true, NEVER, true, 'give-up'],
    ['in-use', true, NEVER, true, 'give-up'],
    ['unknown', false, NEVER, true, 'wait'],
    ['unknown', true, NEVER, false, 'give-up'],
    ['unknown', true, NEVER, true, 'accept'],
    ['unknown', true, 0, true, 'take-over'],
  ] as const) {
    const waiting = { isLate, untilTakeOverMs, isAccepted }
    t.equal(judgeWait({ reason, detail: '' }, waiting), verdict, `${reason}, ${JSON.stringify(waiting)}`)
  }
})

t.test('judgeScope: when an owner must not consult its undo log', async (t) => {
  const idle: ScopeFacts = { isOwnRequest: false, hasSession: false, isUndoing: false, isCertain: true }
  for (const [facts, detail] of [
    [{}, undefined],
    [{ hasSession: true }, 'it is opening the save itself'],
    [{ hasSession: true, isOwnRequest: true }, undefined],
    [{ isUndoing: true }, 'it is undoing the operations since the save'],
    [{ isUndoing: true, isOwnRequest: true }, 'it is undoing the operations since the save'],
    [{ isCertain: false }, 'it has just started and has yet to hear from its peers'],
    [{ isCertain: false, isOwnRequest: true }, undefined],
  ] as const)
    t.strictSame(
      judgeScope({ ...idle, ...facts }),
      detail && { status: 'busy', detail },
      JSON.stringify(facts),
    )
})

t.test('judgeMark: the next step in the life of a mark', async (t) => {
  const kept: MarkLogFacts = {
    isClaimable: false,
    hasUnfencedSuccessor: false,
    hasRemoteSession: false,
    isDurablyFinalised: false,
    undecidedWithdrawal: undefined,
    hasUnsavedInsertion: false,
  }
  const undecidedWithdrawal = { id: 'w1', state: 'parked' }
  const waits = { status: 'busy', detail: 'its provisional withdrawal w1 is still parked' }
  for (const [facts, verdict] of [
    [{}, 'undo-and-finalise'],
    [{ undecidedWithdrawal }, waits],
    [{ undecidedWithdrawal, hasUnsavedInsertion: true }, 'undo'],
    [{ hasUnsavedInsertion: true }, 'undo-and-finalise'],
    [{ hasUnfencedSuccessor: true }, { status: 'unfenced' }],
    [{ hasUnfencedSuccessor: true, isDurablyFinalised: true }, { status: 'unfenced' }],
    [{ hasUnfencedSuccessor: true, isClaimable: true }, 'undo-and-finalise'],
    [{ isDurablyFinalised: true }, 'send-corrections'],
    [{ isDurablyFinalised: true, undecidedWithdrawal }, 'send-corrections'],
    [{ isDurablyFinalised: true, hasRemoteSession: true }, 'undo-and-finalise'],
    [{ isDurablyFinalised: true, hasRemoteSession: true, undecidedWithdrawal }, waits],
    [{ isDurablyFinalised: true, hasRemoteSession: true, isClaimable: true }, 'send-corrections'],
  ] as const)
    t.strictSame(judgeMark({ ...kept, ...facts }), verdict, JSON.stringify(facts))
})

t.test('judgeStored: what a stored mark says about the saves of a session', async (t) => {
  const base = parseSaveMark('save1:804f7e92:open:0123456789ab:mark1:mine:2s:ba9876543210:player:steve')!
  const markOf = (digit: string, isClean = false) =>
    makeSaveMark({ ...base, kind: 'embedded', session: digit.repeat(12), isClean })
  const [loaded, open, last, foreign] = [markOf('1'), markOf('2'), markOf('2', true), markOf('3')]
  const rows: [string, SaveMark | undefined, string | undefined, SaveMark[], object][] = [
    ['the loaded save', undefined, loaded.text, [], { kind: 'unchanged' }],
    ['no save', undefined, undefined, [], { kind: 'unchanged' }],
    ['an earlier save of its own', last, open.text, [], { kind: 'unchanged' }],
    ['the write in doubt', open, open.text, [], { kind: 'stored' }],
    ['its last save, moved since', last, MOVED + last.text, [], { kind: 'stored' }],
    ['an open save, moved since', open, MOVED + open.text, [], { kind: 'moved' }],
    ['nothing after a last save', last, undefined, [], { kind: 'unknown' }],
    ['a foreign save', open, foreign.text, [], { kind: 'overwritten', by: foreign }],
    ['a foreign save after a last one', last, foreign.text, [loaded], { kind: 'followed' }],
    [
      'a foreign save that carries its mark',
      last,
      foreign.text,
      [open],
      { kind: 'taken-over', by: foreign, carried: open },
    ],
  ]
  for (const [stored, sent, text, carried, verdict] of rows)
    t.strictSame(judgeStored({ session: '2'.repeat(12), loaded, sent }, text, carried), verdict, stored)
})

t.test('chooseOpenAction: how a node opens the save of a game in another process', async (t) => {
  const open = parseSaveMark('save1:804f7e92:open:0123456789ab:mark1:mine:2s:ba9876543210:player:steve')!
  const closed = makeSaveMark({ ...open, isClean: true })
  const plain: OpenRequestFacts = {
    mark: closed,
    carriesMarks: false,
    isReconciling: false,
    isOutdated: false,
    equivalent: undefined,
    dated: undefined,
    needsCheck: false,
  }
  const rows: [Partial<OpenRequestFacts>, string][] = [
    [{}, 'load-closed'],
    [{ isReconciling: true }, 'wait'],
    [{ mark: undefined }, 'first-login'],
    [{ mark: { ...open.checkpoint, kind: 'manual' } }, 'resume-manual'],
    [{ mark: open }, 'reconcile'],
    [{ carriesMarks: true }, 'reconcile'],
    [{ isOutdated: true, accept: true }, 'load-closed'],
    [{ isOutdated: true }, 'refuse-outdated'],
    [{ isOutdated: true, mark: open }, 'refuse-outdated'],
    [{ isOutdated: true, mark: open, accept: true }, 'reconcile'],
    [{ isOutdated: true, equivalent: open, accept: true }, 'reconcile-equivalent'],
    [{ isOutdated: true, equivalent: open, accept: true, claimed: true }, 'load-closed'],
  ]
  t.strictSame(
    rows.map(([facts]) => chooseOpenAction({ ...plain, ...facts }).to),
    rows.map(([, route]) => route),
  )
})
