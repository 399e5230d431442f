import assert from 'node:assert/strict'
import fc from 'fast-check'
import t from 'tap'
import { CellKind, type ObjectValue } from '../../../src/state/model/cell.js'
import type { CellRow, ReplicaIndex } from '../../../src/state/model/rows.js'
import { CellTable } from '../../../src/state/table/cell-table.js'
import { OperationCells } from '../../../src/state/table/operation-cells.js'
import { MAX_SHARED_TEXTS } from '../../../src/state/table/shared-texts.js'
import { SparseColumn } from '../../../src/state/table/sparse-column.js'
import { LONGEST_TEXT } from '../../../src/state/table/text-column.js'

const text = fc.oneof(
  fc.constantFrom('', '\n', 'a\nb', '\ufeffa', 'deposit 1 minecraft:dirt'),
  fc.string({ unit: 'grapheme' }),
  fc.integer({ min: -4, max: 1 }).map((more) => '石'.repeat(LONGEST_TEXT + more)),
  fc.nat(400).map((length) => 'x'.repeat(length)),
)
const time = fc.oneof(fc.nat(2), fc.maxSafeNat(), fc.double({ min: 0, max: 1e13, noNaN: true }))
const usual = fc.tuple(time, text, text, fc.option(text), text, time, fc.boolean())
const value = fc.oneof(
  { weight: 4, arbitrary: usual },
  usual.map((fields) => fields.slice(0, 4)),
  usual.map((fields) => [...fields, '5']),
  fc.tuple(usual, fc.integer({ min: 1, max: 6 })).map(([fields, at]) => fields.with(at, null)),
)
const deposit = (content: string, origin = 'a@1'): ObjectValue => [9.5, content, '', null, origin, 7, true]

t.test('a table returns the value of an operation cell as it was given, whatever its form', async () => {
  fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(6), fc.option(value)), { maxLength: 60, size: 'max' }), (steps) => {
      const table = new CellTable()
      const model = new Map<number, { row: CellRow; value: ObjectValue }>()
      for (const [id, given] of steps) {
        let row = model.get(id)?.row
        if (given === null) {
          if (row !== undefined) table.removeCell(row)
          model.delete(id)
        } else {
          const entry = table.entry(table.namespace(CellKind.operation, 'vault'), `id-${id}`)
          row ??= table.addCell(entry, 0 as ReplicaIndex, true)
          const value = given as unknown as ObjectValue
          table.setObject(row, 1, value, undefined)
          model.set(id, { row, value })
        }
        for (const { row, value } of model.values()) {
          assert.deepEqual(table.objectValue(row), value)
          assert.equal(table.keepUntilMs(row), value[0])
        }
        assert.deepEqual([...table.objectCells()].sort(), [...model.values()].map(({ row }) => row).sort())
      }
    }),
    { numRuns: 200 },
  )
})

t.test('more contents than can be shared are all kept, also when their numbers are reused', async (t) => {
  const cells = new OperationCells()
  const rows = Array.from({ length: MAX_SHARED_TEXTS + 3_000 }, (_, row) => row as CellRow)
  for (const round of [1, 2]) {
    for (const row of rows) assert.ok(cells.add(row, deposit(`deposit ${round} item_${row}`)))
    for (const row of rows) assert.deepEqual(cells.get(row), deposit(`deposit ${round} item_${row}`))
    t.equal(cells.size, rows.length)
    for (const row of cells.rows()) cells.delete(row)
    t.equal(cells.size, 0)
  }
})

t.test('a value is left to the caller while there are too many origins', async (t) => {
  const cells = new OperationCells()
  for (let row = 1; row <= MAX_SHARED_TEXTS; row++) cells.add(row as CellRow, deposit('x', `a@${row}`))
  t.strictSame(cells.get(MAX_SHARED_TEXTS as CellRow), deposit('x', `a@${MAX_SHARED_TEXTS}`))
  t.notOk(cells.add(0 as CellRow, deposit('x', 'b@1')))
  cells.delete(1 as CellRow)
  t.ok(cells.add(0 as CellRow, deposit('x', 'b@1')))
})

t.test('a sparse column holds rows beyond those of a Map, and forgets a row that is set to 0', async (t) => {
  const column = new SparseColumn(Int32Array)
  const rows = [0, 1_023, 1_024, 2 ** 24 + 1]
  for (const row of rows) column.set(row, row + 1)
  t.same([...column.rows()], rows)
  column.set(1_023, 0)
  column.set(1_024, 0)
  t.same(
    [...rows, 2 ** 30].map((row) => column.get(row)),
    [1, 0, 0, 2 ** 24 + 2, 0],
  )
})
