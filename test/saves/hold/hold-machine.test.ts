import t from 'tap'
import { type HoldEvent, NO_HOLD, statusOf, stepHold } from '../../../src/saves/hold/core/hold-machine.js'
import type { HoldAnswer } from '../../../src/saves/hold/core/hold-messages.js'
import { type Absence, judgeHold } from '../../../src/saves/hold/core/verdict.js'

const id = 'a'
const ASKED: HoldEvent = { kind: 'asked', id, limitMs: 100 }
const COMPLETE: HoldEvent[] = [ASKED, { kind: 'drained', id }, { kind: 'stored', id }]
const RELEASED: HoldEvent = { kind: 'released', id }
const after = (events: readonly HoldEvent[], state = NO_HOLD, nowMs = 0) =>
  events.reduce((before, event) => stepHold(before, event, nowMs), state)

t.test('a hold has lasted only if it was complete, and its release came in time', async (t) => {
  const held = after(COMPLETE)
  t.equal(statusOf(held, id), 'held')
  t.equal(statusOf(after([RELEASED, RELEASED], held, 99), id), 'lasted')
  t.equal(statusOf(after([RELEASED], held, 100), id), 'lapsed', 'although no timer has fired')
  t.equal(statusOf(after([{ kind: 'stopping' }, RELEASED], held), id), 'lapsed')
  t.equal(statusOf(after([ASKED, { kind: 'stored', id }, RELEASED]), id), 'lapsed')
})

t.test('repeated and late requests neither extend a hold nor begin it again', async (t) => {
  t.equal(after([ASKED], after(COMPLETE), 50).current?.untilMs, 100)
  t.equal(after([...COMPLETE, RELEASED, ASKED]).current, undefined)
  t.equal(after([RELEASED, ASKED]).current, undefined)
  const second = after([...COMPLETE, { kind: 'asked', id: 'b', limitMs: 100 }])
  t.equal(statusOf(second, 'b'), 'busy')
  t.equal(statusOf(after([{ kind: 'released', id: 'b' }], second), id), 'held')
  const many = after(Array.from({ length: 100 }, (_, number) => ({ kind: 'released', id: `${number}` })))
  t.equal(many.ended.length, 16)
})

t.test('a verdict names every server that may not have held', async (t) => {
  const answer = (status: HoldAnswer['status'], instance = 'first'): HoldAnswer => ({
    status,
    instance,
    count: 0,
    names: [],
    findings: [],
  })
  const copy = { server: 'x', members: ['x'], worldsElsewhere: new Map(), lag: undefined }
  const gapsOf = (held: HoldAnswer | Absence, released: HoldAnswer | Absence, facts = {}) =>
    judgeHold([{ server: 'x', held, released }], { ...copy, ...facts }).gaps
  const [held, lasted] = [answer('held'), answer('lasted')]
  t.same(gapsOf(held, lasted), [])
  t.match(gapsOf('silent', lasted), [{ kind: 'server' }])
  t.match(gapsOf(answer('busy'), answer('lapsed')), [{ kind: 'server', detail: /another backup/ }])
  t.match(gapsOf(held, 'silent'), [{ kind: 'lapsed' }])
  t.match(gapsOf(held, answer('lapsed')), [{ kind: 'lapsed' }])
  t.match(gapsOf(held, answer('lasted', 'second')), [{ kind: 'lapsed', detail: /restarted/ }])
  t.match(gapsOf(held, lasted, { members: ['x', 'y'] }), [{ server: 'y', detail: /joined/ }])
  t.match(gapsOf(held, lasted, { lag: 'no quorum' }), [{ kind: 'copy', detail: /no quorum/ }])
})
