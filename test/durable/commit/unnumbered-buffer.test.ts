import assert from 'node:assert/strict'
import t, { type Test } from 'tap'
import { JOURNAL_START, type JournalPosition } from '../../../src/base/model/brand.js'
import { OverloadedError } from '../../../src/base/model/errors.js'
import { DEFAULT_TUNING, type Tuning } from '../../../src/base/model/tuning.js'
import { Committer } from '../../../src/durable/commit/committer.js'
import { encodeUnnumbered } from '../../../src/durable/commit/journal-records.js'
import { Partitions } from '../../../src/durable/commit/partitions.js'
import { Replay } from '../../../src/durable/commit/replay.js'
import type { WriteGroup } from '../../../src/durable/commit/write-group.js'
import type { Journal } from '../../../src/durable/journal/journal.js'
import { encodeDelta } from '../../../src/state/codec/delta-encoder.js'
import { CellKind, type Delta, type ObjectCell } from '../../../src/state/model/cell.js'
import type { EntryRow } from '../../../src/state/model/rows.js'
import { generator } from '../../items/withdrawals/core/model.js'

const ITEMS = 12
const REPLICA = 's@0001'

type Records = readonly Uint8Array[]

interface Write {
  readonly amounts: ReadonlyMap<string, number>
  readonly group: WriteGroup
}

/** A server with one partition. What its journal has made durable survives a crash. */
class Machine {
  static tuning = DEFAULT_TUNING
  partitions = new Partitions(() => undefined)
  readonly writes: Write[] = []
  /** Numbered and durable, in their order: what peers may have. */
  sent: Delta[] = []
  committer: Committer
  private turns: (() => void)[] = []
  private pending: { readonly records: Records; readonly position: JournalPosition }[] = []
  private appended = JOURNAL_START
  private ids = 0
  /** Ends a snapshot that has begun. */
  private endSnapshot: (() => void) | undefined

  constructor(
    readonly name: string,
    readonly replica: string,
    public disk: Records[] = [],
  ) {
    this.committer = this.start()
  }

  private start(): Committer {
    this.turns = []
    this.pending = []
    this.endSnapshot = undefined
    this.partitions = new Partitions(() => undefined)
    const replay = new Replay(this.partitions, [])
    for (const record of this.disk.flat()) replay.take(record)
    replay.end()
    this.partitions.shared.writeAs(this.replica)
    const committer = new Committer({
      tuning: Machine.tuning,
      journal: () => this.journal,
      partitions: this.partitions.byName,
      soon: (task) => this.turns.push(task),
      nextId: () => ({ id: `${this.name}-${this.ids++}`, expiresAtMs: 1_000 }),
      committed: (_, deltas) => this.sent.push(...deltas.map(({ delta }) => delta)),
    })
    committer.adoptUnnumbered(replay.unnumberedWrites())
    committer.holdNumbering()
    return committer
  }

  private readonly journal = {
    status: 'ok',
    pendingBytes: 0,
    append: (records: Records) => {
      this.appended = (this.appended + records.length) as JournalPosition
      this.pending.push({ records, position: this.appended })
      return this.appended
    },
  } as unknown as Journal

  crash(): void {
    const lost = this.writes.filter(({ group }) => !group.durable.reached)
    for (const write of lost) this.writes.splice(this.writes.indexOf(write), 1)
    this.committer = this.start()
  }

  turn(): void {
    for (const task of this.turns.splice(0)) task()
  }

  /** The disk has the next group. */
  sync(): void {
    const next = this.pending.shift()
    if (!next) return
    this.disk.push(next.records)
    this.committer.durable(next.position)
  }

  snapshot(): void {
    if (this.endSnapshot || this.pending.length > 0) return
    const held = this.committer.held.records()
    const replaced = this.disk.length
    this.endSnapshot = () => {
      const records: Uint8Array[] = []
      for (const writes of held) for (const each of writes) records.push(encodeUnnumbered(each))
      const { shared } = this.partitions
      for (const { replica } of shared.replicas()) {
        for (let delta = shared.deltaSince(replica, 0, 1); delta; ) {
          records.push(encodeDelta(delta))
          delta = shared.deltaSince(replica, delta.to, 1)
        }
      }
      while (this.pending.length > 0) this.sync()
      this.disk.splice(0, replaced, records)
    }
  }

  finishSnapshot(): void {
    this.endSnapshot?.()
    this.endSnapshot = undefined
  }

  entry(item: string): EntryRow {
    const { table } = this.partitions.shared
    return table.entry(table.namespace(CellKind.counter, 'vault'), item)
  }

  write(amounts: ReadonlyMap<string, number>): void {
    const { own } = this.partitions.shared
    const writes = [...amounts].map(([item, amount]) =>
      amount > 0
        ? { entry: this.entry(item), deposited: amount }
        : { entry: this.entry(item), withdrawn: -amount },
    )
    own.batch(writes)
    this.writes.push({ amounts, group: this.committer.groupOf(this.partitions.shared) })
  }

  drain(): void {
    this.committer.openNumbering()
    while (!this.committer.isIdle) {
      this.turn()
      this.sync()
    }
  }

  quantities(): Record<string, number> {
    return Object.fromEntries(
      items().map((item) => [item, Number(this.partitions.shared.table.total(this.entry(item)))]),
    )
  }

  expected(): Record<string, number> {
    return Object.fromEntries(
      items().map((item) => [
        item,
        this.writes.reduce((sum, { amounts }) => sum + (amounts.get(item) ?? 0), 0),
      ]),
    )
  }
}

function items(): string[] {
  return Array.from({ length: ITEMS }, (_, number) => `item_${number}`)
}

type Draw = (below: number) => number

/** A deposit, or a move between two items. */
function drawWrite(draw: Draw): ReadonlyMap<string, number> {
  const [one, other] = [draw(ITEMS), draw(ITEMS)]
  const amount = 1 + draw(9)
  if (one === other || draw(2) === 0) return new Map([[`item_${one}`, amount]])
  return new Map([
    [`item_${one}`, -amount],
    [`item_${other}`, amount],
  ])
}

function step(machine: Machine, draw: Draw): void {
  const kind = draw(20)
  if (kind < 8) machine.write(drawWrite(draw))
  else if (kind < 12) machine.turn()
  else if (kind < 16) machine.sync()
  else if (kind === 16) machine.snapshot()
  else if (kind === 17) machine.finishSnapshot()
  else if (draw(3) === 0) machine.crash()
  else if (draw(2) === 0) machine.committer.openNumbering()
  else machine.committer.holdNumbering()
}

/** Few changes a flush, so that a crash finds some numbered and others not. */
function limit(test: Test, limits: Partial<Tuning>): void {
  Machine.tuning = { ...DEFAULT_TUNING, ...limits }
  test.teardown(() => {
    Machine.tuning = DEFAULT_TUNING
  })
}

t.test('random histories: each write counts once, whatever a crash finds numbered', async (t) => {
  limit(t, { heldInOneFlush: 2 })
  let crashes = 0
  for (let seed = 1; seed <= 150; seed++) {
    const draw = generator(seed)
    const machine = new Machine('run', REPLICA)
    for (let count = 0; count < 200; count++) {
      const before = machine.committer
      step(machine, draw)
      assert.deepEqual(machine.quantities(), machine.expected(), `seed ${seed}, step ${count}`)
      if (machine.committer !== before) crashes += 1
    }
    machine.drain()
    assert.equal(machine.committer.unnumberedEntries(machine.partitions.shared), 0, `seed ${seed}`)
    const peer = new Machine('peer', 'p@0001')
    for (const delta of machine.sent)
      assert.notEqual(peer.partitions.shared.merge(delta), 'gap', `seed ${seed}`)
    assert.deepEqual(peer.quantities(), machine.expected(), `seed ${seed}, at a peer`)
  }
  t.ok(crashes > 500, `${crashes} crashes`)
})

t.test('an older copy of the disk: what peers have of the numbers given since counts once', async (t) => {
  limit(t, { heldInOneFlush: 2 })
  let partly = 0
  for (let seed = 1; seed <= 150; seed++) {
    const draw = generator(seed)
    const machine = new Machine('run', REPLICA)
    for (let count = 0; count < 60; count++) {
      const kind = draw(15)
      if (kind < 5) machine.write(drawWrite(draw))
      else if (kind < 8) machine.turn()
      else if (kind < 11) machine.sync()
      else if (kind < 13) machine.snapshot()
      else if (kind < 14) machine.finishSnapshot()
      else machine.crash()
    }
    machine.crash()
    const copy = [...machine.disk]
    machine.drain()
    const received = machine.sent.slice(0, draw(machine.sent.length + 1))
    if (received.length > 0 && received.length < machine.sent.length) partly += 1

    const restored = new Machine('restored', 's@0002', copy)
    for (const delta of received) restored.partitions.shared.merge(delta)
    restored.drain()
    assert.deepEqual(restored.quantities(), machine.expected(), `seed ${seed}`)
  }
  t.ok(partly > 50, `${partly} copies with a part of the numbers`)
})

t.test('a server that is alone keeps one change for each entry, in memory and in a snapshot', async (t) => {
  const machine = new Machine('run', REPLICA)
  const draw = generator(1)
  for (let count = 0; count < 5_000; count++) {
    machine.write(drawWrite(draw))
    machine.turn()
    machine.sync()
  }
  t.equal(machine.committer.unnumberedEntries(machine.partitions.shared), ITEMS)
  machine.snapshot()
  machine.finishSnapshot()
  t.equal(machine.disk.length, 1)
  t.ok(machine.disk[0]!.reduce((sum, { length }) => sum + length, 0) < 2_000)
  machine.crash()
  t.same(machine.quantities(), machine.expected())
  machine.drain()
  t.equal(machine.partitions.shared.ownReplica.known, ITEMS + 2, 'a number for each entry, and two marks')
})

t.test(
  'operation ids that expire before they have a number are forgotten, and their rows used again',
  async (t) => {
    const machine = new Machine('run', REPLICA)
    const { own, table } = machine.partitions.shared
    const ids = table.namespace(CellKind.operation, 'vault')
    const write = (id: string, expiresAtMs: number) => {
      own.batch([
        { entry: machine.entry('item_0'), deposited: 1 },
        { entry: table.entry(ids, id), object: [expiresAtMs, 'deposit'] },
      ])
      machine.committer.groupOf(machine.partitions.shared)
      machine.turn()
      machine.sync()
    }
    const look = (nowMs: number) => [
      ...machine.committer.held.forgetExpired(machine.partitions.shared, nowMs),
    ]
    for (let count = 0; count < 100; count++) {
      write(`early-${count}`, 10)
      if (count === 50) machine.snapshot()
      look(10)
    }
    write('late', 20)
    machine.finishSnapshot()
    t.equal(table.entryCount, 2, 'the item, and the last id')
    machine.crash()
    look(10)
    machine.drain()
    const { shared } = machine.partitions
    t.equal(shared.table.operations.find('vault', 'late').length, 1)
    t.equal(shared.table.operationCount, 1)
    t.equal(
      shared.table.findNamespace(CellKind.operation, 'vault')!.entries.size,
      0,
      'a numbered id needs no entry',
    )
    t.equal(shared.table.total(machine.entry('item_0')), 101)
  },
)

t.test('peers say that all have numbers while this server gives them some: the rest goes', async (t) => {
  limit(t, { heldInOneFlush: 2 })
  const machine = new Machine('run', REPLICA)
  for (const item of items()) machine.write(new Map([[item, 1]]))
  machine.turn()
  machine.sync()
  machine.crash()
  machine.committer.openNumbering()
  machine.turn()
  machine.sync()
  const { shared } = machine.partitions
  const [mark] = shared.deltaSince(REPLICA, 0, 1)!.cells
  const cells = [{ ...mark!, kind: CellKind.unnumberedRecord, number: 1 } as ObjectCell]
  shared.merge({ partition: '', replica: 's@0002', from: 0, to: 1, horizon: 1, repair: false, cells })
  for (let turns = 0; turns < 10; turns++) {
    machine.turn()
    machine.sync()
  }
  t.ok(machine.committer.isIdle)
  t.equal(machine.committer.unnumberedEntries(shared), 0)
})

t.test('receipts of merged writes hear of their numbers together', async (t) => {
  limit(t, { heldInOneFlush: 2 })
  const machine = new Machine('run', REPLICA)
  for (const item of items()) {
    machine.write(new Map([[item, 1]]))
    machine.turn()
    machine.sync()
  }
  const groups = machine.writes.map(({ group }) => group)
  const early = groups[0]!.numbered.wait()
  t.ok(groups.every(({ durable, numbered }) => durable.reached && !numbered.reached))
  machine.drain()
  t.ok(groups.every(({ numbered }) => numbered.reached))
  t.same(await early, { partition: '', replica: REPLICA, number: ITEMS + 2 })
})

t.test(
  'what earlier starts have left is bounded: then writes are refused until numbering opens',
  async (t) => {
    limit(t, { heldOfEarlierStarts: 20 })
    const machine = new Machine('run', REPLICA)
    for (let start = 0; start < 2; start++) {
      for (const item of items()) machine.write(new Map([[item, 1]]))
      machine.turn()
      machine.sync()
      t.doesNotThrow(() => machine.committer.requireRoom())
      machine.crash()
    }
    t.ok(machine.committer.isOverloaded)
    t.throws(() => machine.committer.requireRoom(), OverloadedError)
    machine.drain()
    t.notOk(machine.committer.isOverloaded)
    t.same(machine.quantities(), machine.expected())
  },
)
