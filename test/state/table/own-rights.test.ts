import t from 'tap'
import { CellKind } from '../../../src/state/model/cell.js'
import type { ReplicaIndex } from '../../../src/state/model/rows.js'
import { CellTable } from '../../../src/state/table/cell-table.js'

t.test('own rights that are counted in slices are counted once', async (t) => {
  const [own, other] = [0, 1] as [ReplicaIndex, ReplicaIndex]
  const table = new CellTable()
  const vault = table.namespace(CellKind.counter, 'vault')
  const entries = Array.from({ length: 40_000 }, (_, item) => table.entry(vault, `item_${item}`))
  for (const entry of entries) {
    for (const replica of [own, other]) {
      const value = { deposited: replica === own ? 3 : 5, withdrawn: 0, compensated: 0, granted: [] }
      table.mergeCounter(table.addCell(entry, replica, false), entry + 1, value)
    }
  }
  const rights = () => [...new Set(entries.map((entry) => table.ownRights(entry)))]

  t.equal([...table.settingSelf(own, 'a@1')].length, 2, 'it pauses')
  t.same(rights(), [3])
  table.setSelf(own, 'a@1')
  t.same(rights(), [3])
  table.setSelf(other, 'b@1')
  t.same(rights(), [5])
})
