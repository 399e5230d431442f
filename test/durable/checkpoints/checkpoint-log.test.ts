import fc from 'fast-check'
import t from 'tap'
import { encodeMessage } from '../../../src/base/codec/encode.js'
import { MessageType } from '../../../src/base/codec/message-type.js'
import { decodeTuple, messageTypeOf } from '../../../src/base/codec/safe-cbor.js'
import {
  CheckpointLog,
  MARK_KEPT_MS,
  MAX_CHANGES_OF_SCOPE,
  MAX_SCOPED_CHANGES,
  MAX_SCOPES,
} from '../../../src/durable/checkpoints/checkpoint-log.js'
import { type MarkFacts, markText, readMark } from '../../../src/durable/checkpoints/mark.js'
import {
  encodeMarks,
  MAX_MARKS,
  type MarkKind,
  type ScopeMarks,
} from '../../../src/durable/checkpoints/scope-marks.js'
import { amountOf, type ScopedOperation } from '../../../src/durable/checkpoints/scoped-operation.js'
import type { JournalNote } from '../../../src/state/partition/journal-notes.js'

const SCOPES = ['world:a', 'world:b', 'player:c']
const MAX_BATCH = 256

/** A log with its journal: marks are appended at once, notes when the queue of their partition gets its turn. */
class Journalled {
  log = new CheckpointLog()
  nowMs = 0
  private records: Uint8Array[] = []
  private readonly queues = new Map<string, JournalNote[]>()
  private made = 0

  begin(scope: string, kind: MarkKind = 'manual'): MarkFacts {
    const madeMs = this.log.madeMs(scope, this.nowMs)
    const text = markText('a', { scope, madeMs }, Uint8Array.from([0, 0, 0, 0, 0, ++this.made % 256]))
    const facts = readMark(text, 'a')
    this.change(this.log.beginning(facts, kind))
    return facts
  }

  change(changes: readonly ScopeMarks[]): void {
    this.records.push(...changes.map(encodeMarks))
    for (const change of changes) this.log.apply(change)
  }

  write(scopes: readonly string[], partition = '', changes = 1): string {
    const id = String(++this.made)
    if (!this.log.isFollowed(scopes)) return id
    const change = { storage: 'vault', item: 'sim:item', deposited: 5, withdrawn: 0 }
    const note = this.log.add({
      number: this.log.nextNumber,
      undone: 0,
      id,
      madeAtMs: this.nowMs,
      scopes,
      by: undefined,
      operationId: undefined,
      isWithdrawal: false,
      partition,
      storage: 'vault',
      changes: Array.from({ length: changes }, () => change),
    })
    this.queue(partition, note)
    return id
  }

  undo(operation: ScopedOperation, amount: number): void {
    this.queue(operation.partition, this.log.undo(operation, amount))
  }

  /** One of the queues gets its turn, for `most` notes. */
  flush(partition: string, most = Number.POSITIVE_INFINITY): void {
    const notes = this.queues.get(partition)?.splice(0, most) ?? []
    this.records.push(...notes.map((note) => note.journalled()))
  }

  snapshot(): void {
    this.records = [...this.log.records()]
  }

  /** What is not in the journal yet is lost. */
  crash(): void {
    this.queues.clear()
    this.log = new CheckpointLog()
    for (const record of this.records) this.log.replay(messageTypeOf(record), decodeTuple(record))
  }

  list(facts: MarkFacts): ScopedOperation[] {
    return this.log.since(facts.scope, this.log.requireKept(facts, this.nowMs))
  }

  private queue(partition: string, note: JournalNote): void {
    this.queues.set(partition, [...(this.queues.get(partition) ?? []), note])
  }
}

interface Made {
  readonly id: string
  readonly scopes: readonly string[]
  readonly partition: string
  undone: number
  /** As far as its queue has brought it to the journal; undefined: not at all. */
  kept: number | undefined
}

/** All that was ever done, in the order of the calls, and nothing is dropped. */
class Naive {
  readonly history: (Made | MarkFacts)[] = []
  marks: MarkFacts[] = []
  private readonly waiting = new Map<string, { made: Made; undone: number }[]>()

  note(made: Made): void {
    this.waiting.set(made.partition, [
      ...(this.waiting.get(made.partition) ?? []),
      { made, undone: made.undone },
    ])
  }

  flush(partition: string, most: number): void {
    for (const { made, undone } of this.waiting.get(partition)?.splice(0, most) ?? []) made.kept = undone
  }

  crash(): void {
    this.waiting.clear()
    for (const each of this.history) if ('id' in each) each.undone = each.kept ?? 0
    const lost = this.history.filter((each) => 'id' in each && each.kept === undefined)
    for (const each of lost) this.history.splice(this.history.indexOf(each), 1)
  }

  /** Marks that were committed over, or belong to a past that was given up. */
  gone(): MarkFacts[] {
    return this.history.filter((each): each is MarkFacts => 'text' in each && !this.marks.includes(each))
  }

  since(mark: MarkFacts): Made[] {
    return this.history
      .slice(this.history.indexOf(mark))
      .filter((each): each is Made => 'id' in each && each.scopes.includes(mark.scope))
  }
}

function requireRefused(real: Journalled, mark: MarkFacts): void {
  try {
    real.list(mark)
  } catch {
    return
  }
  throw new Error(`${mark.text} is still good`)
}

const scope = fc.constantFrom(...SCOPES)
const partition = fc.constantFrom('', 'world:a')
const step = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      do: fc.constant('write' as const),
      scopes: fc.subarray(SCOPES, { minLength: 1 }),
      partition,
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      do: fc.constant('flush' as const),
      partition,
      most: fc.integer({ min: 1, max: 4 }),
    }),
  },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('begin' as const), scope }) },
  {
    weight: 2,
    arbitrary: fc.record({ do: fc.constantFrom('commit' as const, 'load' as const), pick: fc.nat() }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      do: fc.constant('undo' as const),
      pick: fc.nat(),
      amount: fc.integer({ min: 1, max: 5 }),
    }),
  },
  { weight: 1, arbitrary: fc.record({ do: fc.constantFrom('snapshot' as const, 'crash' as const) }) },
)

t.test('it lists exactly what a naive history has, whatever is committed, loaded or lost', async () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60, size: 'max' }), (steps) => {
      const real = new Journalled()
      const naive = new Naive()
      for (const each of steps) {
        real.nowMs += 10
        if (each.do === 'write') {
          const id = real.write(each.scopes, each.partition)
          const made: Made = {
            id,
            scopes: each.scopes,
            partition: each.partition,
            undone: 0,
            kept: undefined,
          }
          if (!naive.marks.some((mark) => each.scopes.includes(mark.scope))) continue
          naive.history.push(made)
          naive.note(made)
        } else if (each.do === 'flush') {
          real.flush(each.partition, each.most)
          naive.flush(each.partition, each.most)
        } else if (each.do === 'begin') {
          const mark = real.begin(each.scope)
          naive.history.push(mark)
          naive.marks.push(mark)
        } else if (each.do === 'snapshot') real.snapshot()
        else if (each.do === 'crash') {
          real.crash()
          naive.crash()
        } else if ('pick' in each && naive.marks.length > 0) {
          const mark = naive.marks[each.pick % naive.marks.length]!
          if (each.do === 'undo') {
            const open = real.list(mark).filter(({ undone }) => undone < each.amount)
            const found = open[each.pick % open.length]
            if (!found) continue
            real.undo(found, each.amount)
            const made = naive.since(mark).find(({ id }) => id === found.id)!
            made.undone = each.amount
            naive.note(made)
          } else {
            const { log } = real
            real.change([each.do === 'commit' ? log.committing(mark) : log.loading(mark)])
            const at = naive.marks.indexOf(mark)
            naive.marks = naive.marks.filter(
              (other, index) =>
                other.scope !== mark.scope || other === mark || (each.do === 'commit' && index > at),
            )
          }
        }
        for (const mark of naive.gone()) requireRefused(real, mark)
        for (const mark of naive.marks) {
          const listed = real.list(mark).map(({ id, undone }) => `${id} ${undone}`)
          const expected = naive.since(mark).map(({ id, undone }) => `${id} ${undone}`)
          if (listed.join() !== expected.join())
            throw new Error(`${mark.text}: ${listed.join()} instead of ${expected.join()}`)
        }
      }
    }),
    { numRuns: 2_000 },
  )
})

t.test('too many operations: the oldest mark is too old, and later ones are good', async (t) => {
  const real = new Journalled()
  const first = real.begin('world:a')
  for (let changes = 0; changes < MAX_CHANGES_OF_SCOPE; changes += MAX_BATCH)
    real.write(['world:a'], '', MAX_BATCH)
  t.equal(real.list(first).length, MAX_CHANGES_OF_SCOPE / MAX_BATCH)
  const second = real.begin('world:a')
  real.write(['world:a'])
  t.throws(() => real.list(first), { code: 'CHECKPOINT_TOO_OLD' })
  t.equal(real.list(second).length, 1)
  real.flush('')
  real.crash()
  t.throws(() => real.list(first), { code: 'CHECKPOINT_TOO_OLD' })
  t.equal(real.list(second).length, 1)
  real.snapshot()
  real.crash()
  t.throws(() => real.list(first), { code: 'CHECKPOINT_TOO_OLD' })
  t.equal(real.list(second).length, 1)
})

t.test('too many in all: the scope with the most gives way', async (t) => {
  const real = new Journalled()
  const player = real.begin('player:c')
  real.write(['player:c'])
  const worlds = Array.from({ length: 5 }, (_, number) => real.begin(`world:${number}`))
  const share = MAX_SCOPED_CHANGES / 4 - MAX_BATCH
  for (const { scope } of worlds)
    for (let changes = 0; changes < share; changes += MAX_BATCH) real.write([scope], '', MAX_BATCH)
  t.equal(real.list(player).length, 1)
  const isKept = worlds.map((mark) => {
    try {
      return real.list(mark).length > 0
    } catch {
      return false
    }
  })
  t.equal(isKept.filter(Boolean).length, 4)
})

t.test('scopes that were marked longest ago go; a mark that nothing has followed stays good', async (t) => {
  const real = new Journalled()
  const first = real.begin('player:first')
  for (let number = 1; number < MAX_SCOPES; number++) real.begin(`player:${number}`)
  t.same(real.list(first), [])
  real.nowMs += 1
  const last = real.begin('player:last')
  t.throws(() => real.list(first), { code: 'CHECKPOINT_UNKNOWN' })
  t.same(real.list(last), [])
  real.nowMs += MARK_KEPT_MS + 10
  t.same(real.list(last), [], 'a player who returns after weeks')
  real.write(['player:last'])
  t.throws(() => real.list(last), { code: 'CHECKPOINT_TOO_OLD' })
})

t.test('saves that fail all the time: the mark of the last whole one stays', async (t) => {
  const real = new Journalled()
  const whole = real.begin('world:a')
  real.change([real.log.committing(whole)])
  real.write(['world:a'])
  const failed = Array.from({ length: 3 * MAX_MARKS }, () => real.begin('world:a'))
  t.equal(real.list(whole).length, 1)
  t.throws(() => real.list(failed[0]!), { code: 'CHECKPOINT_UNKNOWN' })
  t.same(real.list(failed.at(-1)!), [])
})

t.test('a new incarnation drops the marks of earlier runs and keeps those of this run', async (t) => {
  const real = new Journalled()
  const before = real.begin('world:a')
  real.crash()
  const own = real.begin('world:b')
  real.write(['world:b'])
  real.change(real.log.losing())
  t.equal(real.list(own).length, 1)
  t.throws(() => real.list(before), { code: 'CHECKPOINT_UNKNOWN' })
  real.nowMs += 1
  const after = real.begin('world:a')
  real.write(['world:a'])
  t.equal(real.list(after).length, 1)
  real.crash()
  t.throws(() => real.list(before), { code: 'CHECKPOINT_TOO_OLD' })
})

t.test('an operation with all its fields is read as it was written', async (t) => {
  const real = new Journalled()
  const mark = real.begin('world:a')
  const operation = {
    number: real.log.nextNumber,
    undone: 0,
    id: 'id',
    madeAtMs: 5,
    scopes: ['world:a', 'player:c'],
    by: 'player:c',
    operationId: 'pay',
    isWithdrawal: true,
    partition: 'world:a',
    storage: 'vault',
    changes: [{ storage: 'chest', item: 'sim:item', deposited: 2n ** 200n, withdrawn: 3 }],
  }
  const note = real.log.add(operation)
  const log = new CheckpointLog()
  for (const record of [...real.log.records(), note.journalled()])
    t.ok(log.replay(messageTypeOf(record), decodeTuple(record)))
  const [read] = log.since('world:a', log.requireKept(mark, 0))
  t.same(read, operation)
  t.equal(amountOf(read!), 2n ** 200n)
})

t.test('marks that were journalled before they had a kind are manual ones', async (t) => {
  const facts = readMark('mark1:a:5:000000000001:world:a', 'a')
  const record = encodeMessage([MessageType.checkpoints, 'world:a', [[facts.text, 1, 5, true]]])
  const log = new CheckpointLog()
  log.replay(messageTypeOf(record), decodeTuple(record))
  t.equal(log.requireKept(facts, 5).kind, 'manual')
  t.same(log.admit({ world: 'a' }), ['world:a'])
})

t.test('a managed scope refuses operations instead of giving up its mark, which never ages', async (t) => {
  const real = new Journalled()
  const mark = real.begin('world:a', 'managed')
  real.log.fence.lift('world:a')
  for (let changes = 0; changes < MAX_CHANGES_OF_SCOPE; changes += MAX_BATCH) {
    real.log.admit({ world: 'a' })
    real.write(['world:a'], '', MAX_BATCH)
  }
  t.throws(() => real.log.admit({ world: 'a' }), { code: 'OVERLOADED', message: /session\.save/ })
  real.nowMs += 2 * MARK_KEPT_MS
  t.equal(real.list(mark).length, MAX_CHANGES_OF_SCOPE / MAX_BATCH)
})

t.test(
  'a finalisation keeps only what was not undone, also in a snapshot, until it is released',
  async (t) => {
    const real = new Journalled()
    const mark = real.begin('world:a', 'managed')
    real.write(['world:a'])
    const partly = real.write(['world:a'])
    for (const operation of real.list(mark)) real.undo(operation, operation.id === partly ? 2 : 5)
    real.flush('')
    real.change([real.log.finalising(mark)])
    for (const restart of [() => undefined, () => real.crash(), () => real.snapshot(), () => real.crash()]) {
      restart()
      t.same(
        real.list(mark).map(({ id, undone }) => [id, undone]),
        [[partly, 2]],
      )
    }
    real.change([real.log.releasing(mark)])
    t.equal([...real.log.records()].length, 1)
    t.throws(() => real.log.admit({ world: 'a' }), { code: 'SCOPE_CLOSED' })
  },
)

t.test('scopes that were closed cleanly are forgotten before an open or a crashed one', async (t) => {
  const log = new CheckpointLog()
  const save = (scope: string) => {
    const facts = { scope, text: scope, madeMs: 0 }
    for (const record of log.beginning(facts, 'managed')) log.apply(record)
    return facts
  }
  save('player:open')
  log.fence.lift('player:open')
  save('player:crashed')
  for (let chunk = 0; chunk < MAX_SCOPES + 1_000; chunk++) log.apply(log.releasing(save(`world:w/${chunk}`)))
  t.same(log.unreconciled(), ['player:open', 'player:crashed'])
  t.same([log.isManaged('world:w/1001'), log.isManaged('world:w/1002')], [false, true])
})

t.test('a deposit behind a finalised mark needs its rights again once a session follows', async (t) => {
  const real = new Journalled()
  const needed = () => real.log.undoableDeposits().of('', 'vault', 'sim:item')
  const mark = real.begin('player:c', 'managed')
  real.write(['player:c'])
  real.flush('')
  t.equal(needed(), 5)
  real.change([real.log.finalising(mark)])
  t.equal(needed(), 0)
  real.begin('player:c', 'managed')
  t.equal(needed(), 5)
  real.crash()
  t.equal(needed(), 5, 'as a restart counts it')
})
