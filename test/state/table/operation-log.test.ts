import assert from 'node:assert/strict'
import fc from 'fast-check'
import t from 'tap'
import { v7 } from 'uuid'
import { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { CellKind, type ObjectCell, type ObjectValue } from '../../../src/state/model/cell.js'
import type { ReplicaIndex } from '../../../src/state/model/rows.js'
import { CellTable } from '../../../src/state/table/cell-table.js'
import { operationHash } from '../../../src/state/table/hash.js'
import { MAX_SHARED_TEXTS } from '../../../src/state/table/shared-texts.js'
import { collectGarbage } from '../../base/util/collect-garbage.js'

const UUID = '0190aaaa-bbbb-7ccc-8ddd-eeeeffff0123'
const text = fc.oneof(
  fc.constantFrom('', ' ', 'a b', '\ufeffa', 'deposit 1 minecraft:dirt', 'ÿ', '\ud800'),
  fc.constantFrom(
    UUID,
    UUID.toUpperCase(),
    UUID.replace('a', 'g'),
    UUID.replace('a', 'š'),
    UUID.replace('-', '0'),
  ),
  fc.string({ unit: 'grapheme' }),
  fc.integer({ min: 2_046, max: 2_050 }).map((length) => '石'.repeat(length)),
  fc.nat(400).map((length) => 'x'.repeat(length)),
)
const time = fc.oneof(
  fc.nat(),
  fc.nat(2 ** 50),
  fc.maxSafeNat(),
  fc.double({ min: 0, max: 1e13, noNaN: true }),
)
const usual = fc.tuple(time, text, text, fc.option(text), text, time, fc.boolean())
const value = fc.oneof(
  { weight: 8, arbitrary: usual },
  usual.map((fields) => fields.slice(0, 4)),
  usual.map((fields) => [...fields, '5']),
  fc.tuple(usual, fc.integer({ min: 1, max: 6 })).map(([fields, at]) => fields.with(at, null)),
)

function cellOf(number: number, namespace: string, key: string, value: ObjectValue): ObjectCell {
  return { kind: CellKind.operation, number, namespace, key, value }
}

function set(table: CellTable, replica: number, cell: ObjectCell, batchRest = 0): boolean {
  return table.operations.set(
    replica as ReplicaIndex,
    cell,
    batchRest,
    operationHash(cell.namespace, cell.key),
  )
}

t.test(
  'the log returns each replica’s last cell under an id as it was given, by id and in order',
  async () => {
    const step = fc.record({
      replica: fc.nat(2),
      storage: fc.constantFrom('vault', 'chest'),
      id: fc.constantFrom('a', 'é石', UUID, UUID.toUpperCase()),
      gap: fc.oneof(fc.nat(2), fc.nat(2 ** 40)),
      batchRest: fc.nat(300),
      keepUntilMs: fc.option(fc.nat(), { freq: 2, nil: undefined }),
      value: fc.option(value),
    })
    fc.assert(
      fc.property(fc.array(step, { maxLength: 60, size: 'max' }), fc.boolean(), (steps, keepsLonger) => {
        const table = new CellTable()
        const { operations } = table
        let model: { replica: number; cell: ObjectCell; batchRest: number }[] = []
        let number = 0
        const plain = ({ batchRest, cell, replica }: (typeof model)[0]) => ({ replica, cell, batchRest })
        for (const { batchRest, gap, id, keepUntilMs, replica, storage, value } of steps) {
          const hasId = ({ cell }: (typeof model)[0]) => cell.key === id && cell.namespace === storage
          model = model.filter((each) => !hasId(each) || each.replica !== replica)
          number += 1 + gap
          if (value === null) {
            for (const stored of operations.find(storage, id))
              if (stored.replica === replica) operations.remove(stored)
          } else {
            const made = cellOf(number, storage, id, value as unknown as ObjectValue)
            const cell = keepsLonger && keepUntilMs !== undefined ? { ...made, keepUntilMs } : made
            assert.equal(set(table, replica, cell, batchRest), model.some(hasId))
            model.push({ replica, cell, batchRest })
          }
          const found = operations
            .find(storage, id)
            .toSorted((left, right) => left.cell.number - right.cell.number)
          assert.deepEqual(found.map(plain), model.filter(hasId))
          const above = model[model.length >>> 1]?.cell.number ?? 0
          for (const from of [0, above]) {
            const expected = model.filter((each) => each.replica === replica && each.cell.number > from)
            assert.deepEqual([...operations.after(replica as ReplicaIndex, from)].map(plain), expected)
          }
          assert.equal(operations.size, model.length)
        }
      }),
      { numRuns: 200 },
    )
  },
)

t.test(
  'more texts than can be interned are all kept, and nothing stays once the cells are removed',
  async (t) => {
    const table = new CellTable()
    const { operations } = table
    const count = MAX_SHARED_TEXTS + 3_000
    for (const round of [1, 2]) {
      const cells = Array.from({ length: count }, (_, at) =>
        cellOf(round * count + at, 'vault', `id-${at}`, [
          9,
          `deposit ${round} item_${at}`,
          '',
          null,
          'a@1',
          7,
          true,
        ]),
      )
      for (const cell of cells) set(table, 0, cell)
      let seen = 0
      for (const stored of operations.after(0 as ReplicaIndex, 0)) {
        assert.deepEqual(stored.cell, cells[seen++])
        operations.remove(stored)
      }
      t.equal(seen, count)
      t.same([operations.size, [...operations.allChunks()]], [0, []])
    }
  },
)

t.test('the id of a deposit takes at most 64 bytes, whatever the load of the index', async (t) => {
  const table = new CellTable()
  const random = new SeededRandom(1)
  const used = async () => {
    await collectGarbage()
    await collectGarbage()
    const { arrayBuffers, heapUsed } = process.memoryUsage()
    return arrayBuffers + heapUsed
  }
  const storages = Array.from(
    { length: 20_000 },
    (_, at) => table.namespace(CellKind.counter, `player:${at}`).name,
  )
  const before = await used()
  // Just above 393,216 ids, every shard of the index has doubled.
  for (const count of [300_000, 420_000]) {
    for (let at = table.operations.size; at < count; at++) {
      const content = `deposit ${1 + (at % 64)} minecraft:item_${at % 1_001}`
      const nowMs = 1_800_000_000_000 + 5 * at
      const value: ObjectValue = [86_400_000 + 5 * at, content, '', null, 'lobby@1', nowMs, true]
      set(
        table,
        0,
        cellOf(
          2 * at + 2,
          storages[at % storages.length]!,
          v7({ msecs: nowMs, random: random.bytes(16) }),
          value,
        ),
      )
    }
    const bytes = ((await used()) - before) / table.operations.size
    t.ok(bytes <= 64, `${bytes.toFixed(1)} bytes each at ${count}`)
  }
})
