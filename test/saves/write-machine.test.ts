/** Runs every short sequence of `write-cases.json` through the machine and a naive store. Java's writer runs the same. */

import { readFileSync } from 'node:fs'
import t from 'tap'
import { markText } from '../../src/durable/checkpoints/mark.js'
import { alternateMarkOf, makeSaveMark, type SaveMark } from '../../src/saves/core/save-mark.js'
import { policyOf } from '../../src/saves/core/save-policy.js'
import { failureOf } from '../../src/saves/core/store-failures.js'
import { judgeStored } from '../../src/saves/core/stored-save.js'
import { isWrite, RESTORE_SUSPECTED_AFTER_MS, step } from '../../src/saves/core/write-machine.js'
import {
  type Failure,
  initialWriteState,
  type Marked,
  type StoreCall,
  type StoreWrite,
  type WriteEvent,
  type WriteState,
} from '../../src/saves/core/write-state.js'

const { events, length }: { events: Record<string, string>; length: number } = JSON.parse(
  readFileSync(new URL('../../../integrations/write-cases.json', import.meta.url), 'utf8'),
)
const SESSION = 'a'.repeat(12)
const PATIENCE_MS = 30_000

function markOf(number: number, isClean: boolean, session = SESSION): SaveMark {
  const facts = { scope: 'player:steve', madeMs: number }
  const checkpoint = { ...facts, text: markText('mine', facts, new Uint8Array(6)) }
  return makeSaveMark({ kind: 'embedded', owner: 'mine', session, isClean, checkpoint })
}
const OPEN = Array.from({ length: 16 }, (_, number) => ({ mark: markOf(number, false) }))
const LAST = { mark: markOf(99, true) }
const FOREIGN = markOf(0, false, 'b'.repeat(12)).text
const LOADED = markOf(0, true, 'c'.repeat(12))
const ORDER = [null, LOADED.text, ...OPEN.map(({ mark }) => mark.text), LAST.mark.text, FOREIGN]
const saveOf = (mark: string | null) => (mark === alternateMarkOf(LAST.mark).text ? LAST.mark.text : mark)

interface Variant {
  /** Whether a write that is not answered runs out of time, or fails like this. */
  readonly silence: Failure['kind']
  /** How the store refuses a write that changes nothing, if it does. */
  readonly refusesSame?: Failure['kind']
  readonly callbackTimeoutMs?: number
  /** Whether the session has loaded a save, without which it reads before its logout. */
  readonly logsOutBlind?: boolean
}

/** A session that has stored its first save, and a store with a standby. */
class World {
  state: WriteState<Marked>
  /** The marks that the primary has held, of which the standby has the first `replicated`. */
  history: (string | null)[] = [null]
  replicated = 1
  onTheirWay: StoreWrite<Marked>[] = []
  wanted: Marked = OPEN[0]!
  isClosing = false
  outcome = ''
  hasBeenFollowed = false
  private isOver = false
  /** The fate of the writes of the present attempt. */
  private fate = 'stored'

  constructor(private readonly variant: Variant) {
    const { callbackTimeoutMs = PATIENCE_MS } = variant
    this.state = initialWriteState(policyOf({ callbackTimeoutMs }, true), SESSION)
    if (variant.logsOutBlind) this.history = [LOADED.text]
    const mark = variant.logsOutBlind ? LOADED : undefined
    this.handle({ kind: 'loaded', mark, logsOutBlind: true })
    this.run('stored', 'save')
  }

  get shown(): string | null {
    return this.history.at(-1) as string | null
  }

  toString(): string {
    return JSON.stringify({ ...this, fate: undefined }, (_, value) => value?.text ?? value)
  }

  run(...names: string[]): this {
    for (const name of names) this.play(name)
    return this
  }

  pass(ms: number): this {
    this.handle({ kind: 'time', nowMs: this.state.nowMs + ms })
    return this
  }

  handle(event: WriteEvent<Marked>) {
    const { next, state, stored } = step(this.state, event)
    this.state = state
    if (stored && !this.variant.refusesSame)
      check(this.history.slice(0, this.replicated).includes(stored.mark.text), 'a stored save is not durable')
    return next
  }

  private play(name: string): void {
    if (name === 'save') this.wanted = OPEN[OPEN.indexOf(this.wanted as never) + 1]!
    else if (name === 'log-out') this.isClosing = true
    else if (name === 'wait') this.pass(PATIENCE_MS)
    else if (name === 'arrive') this.arrive()
    else if (name === 'fail-over') this.history.length = this.replicated
    else if (name === 'log-in') {
      // Only a closed save is opened without asking, and that login may be cut short too.
      if (saveOf(this.shown) !== LAST.mark.text) return
      this.history.push(FOREIGN)
      this.hasBeenFollowed = true
    } else if (!this.isOver) this.attempt(name)
  }

  private arrive(): void {
    for (const write of this.onTheirWay.splice(0).reverse()) {
      const failure = this.commit(write, true)
      if (this.variant.silence === 'stall') this.handle({ kind: 'late-answer', write, failure })
    }
  }

  private attempt(fate: string): void {
    this.fate = fate
    let next = this.handle({
      kind: 'write',
      save: this.isClosing ? LAST : this.wanted,
      isLast: this.isClosing,
    })!
    for (let calls = 0; 'save' in next; calls++) {
      check(calls < 10, 'an attempt does not end')
      next = this.handle(this.answer(next))!
    }
    this.outcome = next.kind === 'replaced' ? `replaced: ${next.replacement.kind}` : next.kind
    this.isOver = this.isClosing ? !['repeat', 'background'].includes(next.kind) : next.kind === 'replaced'
  }

  private answer(call: StoreCall<Marked>): WriteEvent<Marked> {
    const { fate, variant } = this
    const failed = (kind: Failure['kind']) => ({ kind: 'failed', failure: { kind } }) as const
    if (fate === 'away')
      return { kind: 'failed', failure: failureOf({ code: 'ECONNREFUSED', sqlState: '08001' }) }
    const showsLogout = saveOf(this.history.at(-2) ?? null) === LAST.mark.text
    if (!isWrite(call)) return { kind: 'read', mark: this.shown ?? undefined, carried: [], showsLogout }
    if (fate === 'rejected') return failed('rejection')
    if (fate === 'delayed') {
      this.onTheirWay.push(call)
      return failed(variant.silence)
    }
    const failure = this.commit(call, fate !== 'cut-short')
    if (failure) return { kind: 'failed', failure }
    if (fate === 'stored') return { kind: 'acknowledged' }
    return failed(variant.silence)
  }

  private commit(write: StoreWrite<Marked>, isReplicated: boolean): Failure | undefined {
    const { replaces } = write
    const { refusesSame } = this.variant
    const mark = write.kind === 'send' ? write.save.mark.text : write.mark
    if (replaces !== this.shown) return { kind: 'conflict' }
    if (refusesSame && mark === replaces) return { kind: refusesSame }
    check(ORDER.indexOf(saveOf(mark)) >= ORDER.indexOf(saveOf(this.shown)), 'a write replaces a later save')
    this.history.push(mark)
    if (isReplicated) this.replicated = this.history.length
    return undefined
  }
}

function check(isRight: boolean, problem: string): void {
  if (!isRight) throw new Error(problem)
}

/** Once the store works, the wanted save is stored, unless the session has rightly ended. */
function checkRecovery(world: World): void {
  world.run('stored', 'wait', 'stored', 'arrive')
  if (world.outcome === 'replaced: unknown')
    check(world.isClosing && world.hasBeenFollowed, 'no foreign save')
  else {
    check(world.outcome === 'done', `the session ends with ${world.outcome}`)
    const wanted = world.isClosing ? LAST : world.wanted
    check(world.history.includes(wanted.mark.text), 'the wanted save is missing')
    check(saveOf(world.shown) === wanted.mark.text || world.shown === FOREIGN, 'the wanted save is replaced')
  }
}

const SWAPPING: Variant = { silence: 'outage' }
const BLIND: Variant = { ...SWAPPING, logsOutBlind: true }
const VARIANTS = (['outage', 'stall', 'rejection'] as const).flatMap((silence): Variant[] => [
  { silence },
  { silence, logsOutBlind: true },
])

for (const variant of VARIANTS)
  t.test(`all short sequences against ${JSON.stringify(variant)}`, async (t) => {
    const wrong: string[] = []
    const seen = new Set<string>()
    const queue: string[][] = [[]]
    for (const names of queue) {
      try {
        const world = new World(variant).run(...names)
        // A sequence that leads to a known state has the same continuations.
        if (seen.size === seen.add(world.toString()).size) continue
        checkRecovery(world)
        if (names.length < length) queue.push(...Object.keys(events).map((name) => [...names, name]))
      } catch (error) {
        if (wrong.push(`${names.join(', ')}: ${error}`) === 5) break
      }
    }
    t.strictSame(wrong, [])
    t.equal(queue.at(-1)!.length, length)
  })

t.test('the guess about a restore does not depend on callbackTimeoutMs', async (t) => {
  for (const callbackTimeoutMs of [400, 600_000])
    for (const [ms, outcome] of [
      [RESTORE_SUSPECTED_AFTER_MS - 1, 'done'],
      [RESTORE_SUSPECTED_AFTER_MS, 'replaced: unknown'],
    ] as const) {
      const world = new World({ ...SWAPPING, callbackTimeoutMs })
        .run('log-out', 'delayed', 'rejected')
        .pass(ms)
      t.equal(world.run('arrive', 'log-in', 'stored').outcome, outcome)
    }
})

t.test('a save that was there before the logout does not pass for its successor', async (t) => {
  for (const [fate, outcome] of [
    ['stored', 'replaced: overwritten'],
    ['delayed', 'replaced: unknown'],
  ] as const) {
    const world = new World(BLIND)
    world.history.push(FOREIGN)
    t.equal(world.run('log-out', fate).outcome, outcome, fate)
  }
})

t.test('a logout writes a save again that the store has lost', async (t) => {
  const afterOutage = [BLIND, SWAPPING].map((variant) => new World(variant).run('log-out', 'away'))
  for (const world of [new World(BLIND).run('log-out'), ...afterOutage]) {
    world.history.push(null)
    t.same([world.run('stored').outcome, world.shown], ['done', LAST.mark.text])
  }
})

t.test('a logout whose answer was lost does not bring a deleted save back', async (t) => {
  const world = new World(BLIND).run('log-out', 'unanswered')
  world.history.push(null)
  t.same([world.run('stored').outcome, world.shown], ['replaced: unknown', null])
})

t.test('a session goes on if the twin of the save that it has loaded arrives late', async (t) => {
  const mark = markOf(0, true, 'b'.repeat(12))
  const known = { session: SESSION, loaded: mark, sent: OPEN[0]!.mark }
  t.same(judgeStored(known, alternateMarkOf(mark).text, []), { kind: 'unchanged' })
})

t.test('nothing is written back over a session whose saves all share one mark', async (t) => {
  const world = new World(SWAPPING).run('log-out', 'unanswered')
  world.history.push(makeSaveMark({ ...markOf(0, false), kind: 'remote', position: 0 }).text)
  const { length } = world.history
  world.replicated = length
  t.same([world.run('stored').outcome, world.history.length], ['done', length])
})

t.test('a store that refuses a write which changes nothing still gets past a lost answer', async (t) => {
  const conflicting = new World({ ...SWAPPING, refusesSame: 'conflict' })
  t.equal(conflicting.run('log-out', 'unanswered', 'stored').outcome, 'done')
  const rejecting = new World({ ...SWAPPING, refusesSame: 'rejection' }).run(
    'unanswered',
    'wait',
    'save',
    'stored',
  )
  t.same([rejecting.outcome, rejecting.shown], ['done', OPEN[2]!.mark.text])
  t.equal(rejecting.run('log-out', 'unanswered', 'stored').outcome, 'done', 'and so does its logout')
})

t.test(
  'a last save is held beyond the patience, and gives way only to a login that can use the store',
  async (t) => {
    const after = (fate: string, asker: 'nobody' | 'here' | 'elsewhere') => {
      const world = new World(SWAPPING).run('log-out')
      return ['now', 'later'].map(() => {
        if (asker !== 'nobody') world.handle({ kind: 'wanted', isHere: asker === 'here' })
        return world.run(fate, 'wait').outcome
      })
    }
    for (const [fate, asker, verdict] of [
      ['away', 'nobody', 'background'],
      ['away', 'here', 'background'],
      ['away', 'elsewhere', 'give-up'],
      ['rejected', 'nobody', 'background'],
      ['rejected', 'here', 'give-up'],
      ['rejected', 'elsewhere', 'give-up'],
    ] as const)
      t.same(after(fate, asker), ['repeat', verdict], `${fate}, ${asker}`)
  },
)
