import fc from 'fast-check'
import t from 'tap'
import { CellKind } from '../../../src/state/model/cell.js'
import { type CellRow, NO_CELL, type ReplicaIndex } from '../../../src/state/model/rows.js'
import { CellTable } from '../../../src/state/table/cell-table.js'
import { MAX_CELLS_WALKED } from '../../../src/state/table/wide-entries.js'

const REPLICAS = 3 * MAX_CELLS_WALKED

t.test('cells of an entry with many replicas are found as in a map, while they come and go', async () => {
  const step = fc.record({ from: fc.nat(REPLICAS - 1), count: fc.nat(REPLICAS), adds: fc.boolean() })
  fc.assert(
    fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
      const table = new CellTable()
      const entry = table.entry(table.namespace(CellKind.counter, 'vault'), 'diamond')
      const twin = new Map<number, CellRow>()
      const isSame = () => {
        const cells = [...table.cellsOf(entry)].sort()
        const isListed = cells.join() === [...twin.values()].sort().join()
        return (
          isListed &&
          Array.from({ length: REPLICAS }).every((_, replica) => {
            return table.findCell(entry, replica as ReplicaIndex) === (twin.get(replica) ?? NO_CELL)
          })
        )
      }
      for (const { adds, count, from } of steps) {
        for (let replica = from; replica < Math.min(REPLICAS, from + count); replica++) {
          const cell = twin.get(replica)
          if (adds && cell === undefined) {
            const isFirst = replica % 7 === 0
            twin.set(replica, table.addCell(entry, replica as ReplicaIndex, isFirst))
          } else if (!adds && cell !== undefined) {
            table.removeCell(cell, true)
            twin.delete(replica)
          }
        }
        if (!isSame()) return false
      }
      return true
    }),
    { numRuns: 60 },
  )
})
