import assert from 'node:assert/strict'
import fc from 'fast-check'
import t from 'tap'
import { CellKind } from '../../../src/state/model/cell.js'
import type { EntryRow } from '../../../src/state/model/rows.js'
import { CellTable } from '../../../src/state/table/cell-table.js'
import type { Namespace } from '../../../src/state/table/namespace.js'
import { MAX_SHARED_TEXTS } from '../../../src/state/table/shared-texts.js'

/** A namespace and the naive twin from which it must not differ. */
class Pair {
  readonly twin = new Map<string, EntryRow>()
  readonly namespace: Namespace

  constructor(
    private readonly table: CellTable,
    kind: number,
    name: string,
  ) {
    this.namespace = table.namespace(kind, name)
  }

  toggle(key: string): void {
    const known = this.twin.get(key)
    if (known === undefined) this.twin.set(key, this.table.entry(this.namespace, key))
    else {
      this.table.removeEntry(known)
      this.twin.delete(key)
    }
  }

  check(keys: Iterable<string>): void {
    const { entries } = this.namespace
    for (const key of keys) assert.equal(entries.get(key), this.twin.get(key))
    assert.equal(entries.size, this.twin.size)
    assert.deepEqual([...entries], [...this.twin])
  }
}

t.test(
  'each namespace is a map in the order of its additions, although all share rows and one index',
  async () => {
    const keys = ['', '石', 'x'.repeat(200), ...Array.from({ length: 120 }, (_, number) => `key:${number}`)]
    const toggles = fc.array(fc.tuple(fc.oneof(fc.constant(0), fc.nat(2)), fc.constantFrom(...keys)), {
      maxLength: 1_000,
      size: 'max',
    })
    fc.assert(
      fc.property(toggles, (list) => {
        const table = new CellTable()
        const pairs = [
          new Pair(table, CellKind.counter, 'vault'),
          new Pair(table, CellKind.counter, 'chest'),
          new Pair(table, CellKind.register, 'vault'),
        ]
        for (const [at, key] of list) pairs[at]!.toggle(key)
        for (const pair of pairs) pair.check(keys)
      }),
    )
  },
)

t.test('keys with one hash are told apart', async (t) => {
  const table = new CellTable()
  const cells = [
    ['vault', 'a'],
    ['vault', 'b'],
    ['chest', 'a'],
  ].map(([namespace, key]) => {
    return { kind: CellKind.register, number: 1, namespace: namespace!, key: key!, value: [0] as const }
  })
  const entries = () =>
    [...cells, { ...cells[0]!, kind: CellKind.event }].map((cell) => table.entryFor(cell, 7))
  t.same(entries(), [0, 1, 2, 3])
  t.same(entries(), [0, 1, 2, 3])
})

t.test(
  'more item keys than can be interned are all found, also after most are gone and the rest repacked',
  async (t) => {
    const table = new CellTable()
    const pair = new Pair(table, CellKind.counter, 'vault')
    const keys = Array.from({ length: MAX_SHARED_TEXTS + 9_000 }, (_, number) =>
      `minecraft:item_${number}`.padEnd(number % 7 === 0 ? 200 : 0, '_'),
    )
    for (const key of keys) pair.toggle(key)
    pair.check(keys)
    for (const key of keys.slice(100)) pair.toggle(key)
    for (let round = 0; round < 20; round++) table.shrink()
    pair.check(keys)
    for (const key of keys.toReversed()) pair.toggle(key)
    pair.check(keys)
    t.equal(table.entryCount, keys.length - 100)
  },
)

t.test('an iteration misses no entry that stays while others go', async (t) => {
  const pair = new Pair(new CellTable(), CellKind.counter, 'vault')
  const keys = Array.from({ length: 200 }, (_, number) => `key:${number}`)
  for (const key of keys) pair.toggle(key)
  const leaving = keys.filter((_, number) => number % 10 !== 9)
  const seen = new Set<string>()
  for (const [key] of pair.namespace.entries) {
    seen.add(key)
    for (const gone of leaving.splice(0, 15)) pair.toggle(gone)
  }
  t.same(
    [...pair.twin.keys()].filter((key) => !seen.has(key)),
    [],
  )
})
