import t from 'tap'
import { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { CellKind } from '../../../src/state/model/cell.js'
import { type CellRow, type EntryRow, NO_ENTRY, type ReplicaIndex } from '../../../src/state/model/rows.js'
import { CellTable } from '../../../src/state/table/cell-table.js'

const MANY = 50_000
const WRITER = 0 as ReplicaIndex

interface Item {
  readonly entry: EntryRow
  readonly cell: CellRow
  readonly amount: number
}

/** A table of items, with a map as its naive twin. */
class Storage {
  readonly table = new CellTable()
  readonly items = new Map<string, Item>()
  private readonly namespace = this.table.namespace(CellKind.counter, 'vault')

  put(key: string, amount: number): void {
    const entry = this.table.entry(this.namespace, key)
    const cell = this.table.addCell(entry, WRITER, true)
    this.table.mergeCounter(cell, amount, { deposited: amount, withdrawn: 0, compensated: 0, granted: [] })
    this.items.set(key, { entry, cell, amount })
  }

  remove(key: string): void {
    const { amount, cell, entry } = this.items.get(key)!
    this.table.addToTotal(entry, -amount)
    this.table.addRightsElsewhere(entry, -amount)
    this.table.removeCell(cell)
    this.items.delete(key)
  }

  /** As often as a server that frees cells does it within a few seconds. */
  shrink(): void {
    for (let call = 0; call < 20; call++) this.table.shrink()
  }

  wrong(): string[] {
    const { items, namespace, table } = this
    const wrong = [...items].filter(([key, { amount, cell, entry }]) => {
      const isFound = namespace.entries.get(key) === entry && table.keyOf(entry) === key
      return !isFound || table.total(entry) !== amount || table.numberOf(cell) !== amount
    })
    const listed = new Set([...namespace.entries].map(([key]) => key))
    const unlisted = [...items.keys()].filter((key) => !listed.has(key))
    return [
      ...wrong.map(([key]) => key),
      ...unlisted,
      ...(listed.size === items.size ? [] : ['listed twice']),
    ]
  }

  get bytes(): number {
    const buffers = new Set<ArrayBufferLike>()
    const visit = (value: unknown, depth: number) => {
      if (ArrayBuffer.isView(value)) buffers.add(value.buffer)
      else if (typeof value === 'object' && value !== null && depth > 0)
        for (const each of Object.values(value)) visit(each, depth - 1)
    }
    visit([this.table, this.namespace.entries], 5)
    return [...buffers].reduce((sum, { byteLength }) => sum + byteLength, 0)
  }
}

t.test('a table that was much fuller gives back the memory', async (t) => {
  const random = new SeededRandom('shrinking')
  const storage = new Storage()
  const nameOf = (number: number) => `minecraft:item_${'x'.repeat(number % 50)}${number}`
  for (let number = 0; number < 10; number++) storage.put(`kept_${number}`, number + 1)
  let least = Number.POSITIVE_INFINITY
  for (let round = 0; round < 3; round++) {
    for (let number = 0; number < MANY; number++) storage.put(nameOf(number), 1 + number)
    t.same(storage.wrong(), [])
    const most = storage.bytes
    const names = random.shuffle(Array.from({ length: MANY }, (_, number) => nameOf(number)))
    for (const name of names.slice(10)) storage.remove(name)
    storage.shrink()
    t.same(storage.wrong(), [])
    for (const name of names.slice(0, 10)) storage.remove(name)
    storage.shrink()
    t.same(storage.wrong(), [])
    t.ok(storage.bytes < most / 2, `${storage.bytes} of ${most} bytes`)
    t.ok(storage.bytes <= least * 1.1, 'no more than after the round before')
    least = Math.min(least, storage.bytes)
  }
})

t.test('what refers to a row that is gone finds a free one', async (t) => {
  const storage = new Storage()
  for (let number = 0; number < MANY; number++) storage.put(`item_${number}`, 1)
  const { cell, entry } = storage.items.get(`item_${MANY - 1}`)!
  for (const key of [...storage.items.keys()]) storage.remove(key)
  storage.shrink()
  const { table } = storage
  t.equal(table.entryOf(cell), NO_ENTRY)
  t.equal(table.numberOf(cell), 0)
  t.equal(table.total(entry), 0)
  t.equal(table.ownRights(entry), 0)
  t.same(table.cellsOf(entry), [])
  t.ok(table.isUnused(entry))
  t.throws(() => table.keyOf(entry), /D8 violated/)
  t.throws(() => table.namespaceOf(entry), /D8 violated/)
})
