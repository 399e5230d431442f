import t from 'tap'
import { ActiveItems } from '../../../../src/items/withdrawals/core/active-items.js'
import { CellKind } from '../../../../src/state/model/cell.js'
import { Partition } from '../../../../src/state/partition/partition.js'

const KINDS = 40_000

t.test('items that are gone leave no demand, and no memory for it', async (t) => {
  const partition = new Partition('')
  partition.writeAs('a@1')
  const { table } = partition
  const vault = table.namespace(CellKind.counter, 'vault')
  const items = new ActiveItems(partition)
  const entries = Array.from({ length: KINDS }, (_, number) => table.entry(vault, `item_${number}`))
  for (const entry of entries) items.took(entry, 2)
  t.ok(
    entries.every((entry) => items.wasJustTaken(entry)),
    'which keeps their rows from being freed',
  )
  for (let tick = 0; tick <= KINDS / 500; tick++) items.tick(0)
  table.holders.add(items)
  for (const entry of entries) table.removeEntry(entry)
  for (let call = 0; call < 10; call++) table.shrink()
  items.tick(0)
  t.equal(items.size, 0)
  const { taken } = items as unknown as { taken: { length: number } }
  t.ok(taken.length < KINDS, `${taken.length} rows`)

  const again = Array.from({ length: KINDS }, (_, number) => table.entry(vault, `other_${number}`)).at(-1)!
  partition.own.deposit(again, 1)
  items.took(again, 3)
  items.tick(0)
  t.ok(items.has(again))
})
