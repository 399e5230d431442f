import t from 'tap'
import { SparseColumn } from '../../../src/state/table/sparse-column.js'

t.test('a sparse column holds rows beyond those of a Map, and forgets a row that is set to 0', async (t) => {
  const column = new SparseColumn(Int32Array)
  const rows = [0, 1_023, 1_024, 2 ** 24 + 1]
  for (const row of rows) column.set(row, row + 1)
  column.set(1_023, 0)
  column.set(1_024, 0)
  t.same(
    [...rows, 2 ** 30].map((row) => column.get(row)),
    [1, 0, 0, 2 ** 24 + 2, 0],
  )
})
