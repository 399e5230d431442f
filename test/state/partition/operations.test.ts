import assert from 'node:assert/strict'
import fc from 'fast-check'
import t from 'tap'
import { CellKind, type Delta, type ObjectValue } from '../../../src/state/model/cell.js'
import { Partition } from '../../../src/state/partition/partition.js'
import { removeExpired, reportTime } from '../expire.js'
import { flushAll } from '../replicate.js'

class Server {
  readonly contested: string[] = []
  readonly partition = new Partition('p', undefined, undefined, (storage, id) => {
    this.contested.push(`${storage} ${id}`)
  })

  constructor(readonly replica: string) {
    this.partition.writeAs(replica)
  }

  deposit(item: string, id?: string, expiresAtMs = 1_000): this {
    const { own, table } = this.partition
    const entry = table.entry(table.namespace(CellKind.counter, 'vault'), item)
    const object: ObjectValue = [expiresAtMs, `deposit 1 ${item}`, '', null, this.replica, 5, true]
    own.batch([
      { entry, deposited: 1 },
      ...(id ? [{ entry: table.operationEntry('vault', id), object }] : []),
    ])
    return this
  }

  flush(): this {
    flushAll(this.partition, 1e6)
    return this
  }

  hear({ partition, replica }: Server, maxBytes = 1e6): Delta[] {
    const deltas: Delta[] = []
    for (;;) {
      const delta = partition.deltaSince(replica, this.partition.known(replica), maxBytes)
      if (!delta) return deltas
      this.partition.merge(delta)
      deltas.push(delta)
    }
  }

  writersOf(id: string): string[] {
    return this.partition.table.operations
      .find('vault', id)
      .map(({ replica }) => this.partition.replicaAt(replica))
      .sort()
  }
}

t.test('deltas carry rows and operation cells in one order, wherever they are cut', async (t) => {
  let batches = 0
  const write = fc.record({ item: fc.nat(8), id: fc.option(fc.nat(30), { freq: 3 }), flushes: fc.boolean() })
  fc.assert(
    fc.property(
      fc.array(write, { minLength: 1, maxLength: 80, size: 'max' }),
      fc.integer({ min: 1, max: 900 }),
      (writes, maxBytes) => {
        const [writer, peer] = [new Server('a@1'), new Server('b@1')]
        for (const { flushes, id, item } of writes) {
          writer.deposit(`item_${item}`, id === null ? undefined : `id-${id}`)
          if (flushes) writer.flush()
        }
        const whole = writer.flush().partition.deltaSince('a@1', 0, 1e6)!
        const items = new Set(writes.map(({ item }) => item))
        const ids = new Set(writes.flatMap(({ id }) => id ?? []))
        assert.equal(whole.cells.length, items.size + ids.size)
        assert.equal(writer.partition.table.entryCount, items.size, 'a durable id keeps no entry')
        const pieces = peer.hear(writer, maxBytes)
        assert.deepEqual(
          pieces.flatMap(({ cells }) => cells),
          whole.cells,
        )
        for (const [first, last] of whole.batches ?? [])
          assert.ok(!pieces.some(({ to }) => first <= to && to < last))
        assert.deepEqual(peer.partition.deltaSince('a@1', 0, 1e6), whole)
        assert.deepEqual(peer.contested, [])
        batches += whole.batches?.length ?? 0
      },
    ),
  )
  t.ok(batches > 0, `${batches} batches`)
})

t.test(
  'an id is contested by another replica’s cell, and by a local write that is not durable yet',
  async (t) => {
    const a = new Server('a@1')
      .deposit('stone', 'one')
      .deposit('stone', 'two')
      .deposit('stone', 'three')
      .flush()
    const b = new Server('b@1').deposit('stone', 'one').flush().deposit('stone', 'two')
    b.hear(a)
    t.same(b.contested, ['vault one', 'vault two'])
    t.same(b.flush().writersOf('two'), ['a@1', 'b@1'])
  },
)

t.test(
  'the cells of an id go together, when the last has expired, and no repair brings them back',
  async (t) => {
    const a = new Server('a@1')
      .deposit('stone', 'shared', 100)
      .deposit('stone', 'alone', 100)
      .deposit('stone', 'late', 300)
      .flush()
    const b = new Server('b@1').deposit('stone', 'shared', 200).flush()
    const repair = a.partition.deltaSince('a@1', 0, 1e6, true)!
    reportTime(a.partition, 100)
    b.hear(a.flush())
    t.equal(removeExpired(b.partition), 1)
    t.same(
      ['shared', 'alone', 'late'].map((id) => b.writersOf(id)),
      [['a@1', 'b@1'], [], ['a@1']],
    )
    reportTime(b.partition, 200)
    t.equal(removeExpired(b.flush().partition), 2)
    b.partition.merge(repair)
    t.equal(b.partition.table.operationCount, 1)
  },
)
