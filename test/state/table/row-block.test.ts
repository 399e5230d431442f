import assert from 'node:assert/strict'
import fc from 'fast-check'
import t from 'tap'
import { Float64Column, Int32Column } from '../../../src/state/table/column.js'
import { RowBlock } from '../../../src/state/table/row-block.js'

/** The rows around which a column grows, or begins another chunk. */
const EDGES = [0, 63, 64, 255, 256, 1023, 1024, 4095, 4096, 16_383, 16_384, 32_767, 32_768, 49_151]

t.test('columns do not touch each other, and keep what they hold while they grow', async (t) => {
  const edge = fc.constantFrom(...EDGES)
  const write = fc.tuple(
    edge,
    fc.constantFrom(0, 1, 2, 3, 4, 5),
    fc.integer({ min: -(2 ** 31), max: 2 ** 31 - 1 }),
  )
  fc.assert(
    fc.property(fc.array(write, { maxLength: 60 }), (writes) => {
      const block = new RowBlock(24)
      const [floats, ints] = [new Float64Column(), new Int32Column()]
      const fields = [block.float64(0), block.float64(8), block.int32(16), block.int32(20), floats, ints]
      const twins = fields.map(() => new Map<number, number>())
      // A write comes as soon as its row is there: what follows must carry it along.
      for (const [last, field, value] of writes.sort(([left], [right]) => left - right)) {
        while (block.length <= last) {
          const row = block.push()
          assert.equal(floats.push(0), row)
          assert.equal(ints.push(0), row)
        }
        fields[field]!.set(last, value)
        twins[field]!.set(last, value)
      }
      for (const row of EDGES.filter((row) => row < block.length)) {
        for (const [position, field] of fields.entries()) {
          assert.equal(field.get(row), twins[position]!.get(row) ?? 0, `row ${row} of field ${position}`)
        }
      }
    }),
    { numRuns: 40 },
  )
  t.pass('all agreed')
})

t.test('the last row before each growth keeps its value', async (t) => {
  const [floats, ints, block] = [new Float64Column(), new Int32Column(), new RowBlock(16)]
  const field = block.float64(8)
  for (let row = 0; row <= EDGES.at(-1)!; row++) {
    floats.push(row / 2)
    ints.push(-row)
    field.set(block.push(), row / 4)
  }
  for (const row of EDGES) {
    t.equal(floats.get(row), row / 2)
    t.equal(ints.get(row), -row)
    t.equal(field.get(row), row / 4)
  }
})
