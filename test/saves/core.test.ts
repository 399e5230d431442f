import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import {
  afterReply,
  beginHandover,
  nextRequest,
  type PendingHandover,
} from '../../src/saves/core/handover.js'
import { takeOverFactsOf, unwrapState, wrapState } from '../../src/saves/core/save-envelope.js'
import { parseSaveMark } from '../../src/saves/core/save-mark.js'
import {
  advance,
  NEW_SESSION,
  nextSave,
  nextState,
  type SavingEvent,
  SESSION_TRANSITIONS,
  type Session,
} from '../../src/saves/core/session-machine.js'
import { answerFromTuple, encodeAnswer } from '../../src/saves/handover/handover-messages.js'
import { ROOT } from '../project.js'

const MARK = 'save1:804f7e92:open:0123456789ab:mark1:mine:2s:ba9876543210:player:steve'
const ENVELOPE_2 = `{"siloMeshSave":2,"state":{"hp":20},"debts":[{"text":"minecraft:diamond","amount":"-3"}],"mayBeTakenOver":true,"carried":["${MARK}"]}`

t.test('the diagram shows the transitions of the machine, and any other is a defect', async (t) => {
  const page = readFileSync(join(ROOT, 'docs/internals/saves.md'), 'utf8')
  const transitions = Object.entries(SESSION_TRANSITIONS).flatMap(([state, events]) =>
    Object.entries(events)
      .filter(([event]) => event !== 'end' || state === 'closing')
      .map(([event, next]) => `${state} --> ${next}: ${event}`),
  )
  t.same(page.match(/\w+ --> \w+: [\w-]+/g), transitions)
  t.throws(() => nextState('closing', 'saved'), { name: 'InvariantViolation' })
})

t.test(
  'a save stores what a hold has fixed, then nothing until the release, and never a state after the last',
  async (t) => {
    let session: Session<string, string> = { ...NEW_SESSION, state: 'open' }
    const by = {}
    const after = (event: SavingEvent<string, string>, facts = {}) => {
      session = advance(session, event)
      return nextSave(session, { isGateClosed: true, isLast: false, isTied: false, ...facts })
    }
    t.has(after({ kind: 'pinned', save: 'of the hold', by }, { isTied: true }), { save: 'of the hold' })
    t.has(after({ kind: 'unpinned', by: {} }), { save: 'of the hold' }, 'another save leaves it alone')
    t.same(after({ kind: 'unpinned', by }), { kind: 'held' })
    t.same(after({ kind: 'close' }, { isGateClosed: false }), { kind: 'live' })
    t.same(after({ kind: 'logout-pinned' }, { isLast: true }), { kind: 'due' })
    t.same(after({ kind: 'last-taken', snapshot: 'last' }), { kind: 'due' })
    t.same(after({ kind: 'last-failed', error: 'full' }), { kind: 'failed', error: 'full', snapshot: 'last' })
    t.same(after({ kind: 'last-taken', snapshot: 'last' }, { isTied: true }), { kind: 'tied' })
    t.has(after({ kind: 'last-marked', save: 'marked' }), { save: 'marked' })
  },
)

t.test('a request for another fence keeps its released bytes, and restarts the handover', async (t) => {
  const detail = 'the save has been opened there since this login began'
  const handover: PendingHandover = { ...beginHandover(parseSaveMark(MARK)!), state: 'reconciling' }
  const request = nextRequest(handover)
  t.same(encodeAnswer(request, { status: 'unfenced' }), encodeAnswer(request, { status: 'busy', detail }))
  t.equal(afterReply(handover, answerFromTuple([29, 1, MARK, 0, 1, detail])).state, 'fencing')
  t.equal(afterReply(handover, answerFromTuple([29, 1, MARK, 0, 1, 'any other'])).state, 'reconciling')
})

t.test('envelope 2 opens, and is written byte for byte', async (t) => {
  const { debts, state } = unwrapState(JSON.parse(ENVELOPE_2), 'player:steve')
  const facts = takeOverFactsOf(JSON.parse(ENVELOPE_2), 'player:steve')
  t.match(facts, { mayBeTakenOver: true, carried: [{ owner: 'mine' }] })
  t.equal(JSON.stringify(wrapState(state, debts, facts)), ENVELOPE_2)
})
