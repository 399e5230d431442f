import t from 'tap'
import { decodeTuple } from '../../../src/base/codec/safe-cbor.js'
import { type PreparedItem, prepareItem } from '../../../src/base/model/items/item-key.js'
import { definitionHash, MAX_ITEM_BYTES } from '../../../src/base/model/items/large-item.js'
import { definitionFromTuple } from '../../../src/state/codec/definition-codec.js'
import { CellKind } from '../../../src/state/model/cell.js'
import { Definitions, MAX_FRESH_BYTES } from '../../../src/state/partition/definitions.js'
import { Partition } from '../../../src/state/partition/partition.js'

function book(title: string, length = 2_000): PreparedItem {
  return prepareItem(`a:book{text:"${title.padEnd(length, '.')}"}`)
}

function write(partition: Partition, storage: string, item: PreparedItem): void {
  const { definitions, own, table } = partition
  definitions.keep(item)
  own.deposit(table.entry(table.namespace(CellKind.counter, storage), item.key), 1)
  partition.completeFlush(partition.prepareFlush(1000)!)
}

t.test('one text for all storages and partitions, as long as one of them has the item', async (t) => {
  const definitions = new Definitions()
  const partitions = ['', 'world:w'].map((name) => new Partition(name, undefined, definitions))
  const one = book('one')
  const hash = definitionHash(one.key)!
  for (const partition of partitions) {
    partition.writeAs('a@1')
    for (const storage of ['vault', 'bank']) write(partition, storage, one)
  }
  t.equal(definitions.takeFresh().length, 1, 'one record for the journal')
  t.same(definitions.takeFresh(), [])
  t.equal([...definitions.records()].length, 1, 'and one in a snapshot')
  t.equal(`a:book${definitions.textOf(one.key)}`, one.text)
  const cells = partitions.flatMap(({ table }) =>
    [...table.awakeNamespaces()].flatMap(({ entries }) =>
      [...entries.values()].map((entry) => ({ table, cell: table.cellsOf(entry)[0]! })),
    ),
  )
  t.equal(cells.length, 4)
  for (const { table, cell } of cells) {
    t.ok(definitions.has(hash))
    table.removeCell(cell)
  }
  t.notOk(definitions.has(hash), 'it goes with the last cell')
  t.equal(definitions.textOf(one.key), undefined)
})

t.test('a text that no storage came to need is dropped, also from what waits for the journal', async (t) => {
  const definitions = new Definitions()
  for (let number = 0; !definitions.isFull; number++) definitions.keep(book(`${number}`, 250_000))
  definitions.keep(book('used'))
  definitions.added(book('used').key)
  definitions.dropUnnamed()
  t.notOk(definitions.isFull)
  const records = definitions.takeFresh().map((record) => definitionFromTuple(decodeTuple(record)))
  t.same(
    records.map(({ hash }) => hash),
    [definitionHash(book('used').key)],
  )
  t.ok(MAX_FRESH_BYTES > MAX_ITEM_BYTES)
})

t.test('an item is hidden while its text is missing', async (t) => {
  const definitions = new Definitions()
  const { key, text } = book('one')
  definitions.added(key)
  t.same([...definitions.missing.keys()], [definitionHash(key)])
  t.notOk(definitions.isShown(key))
  t.ok(definitions.isShown('a:stone'))
  const data = new TextEncoder().encode(text.slice('a:book'.length))
  t.same([...definitions.take(definitionHash(key)!, data)], [key], 'from now on it is shown')
  t.equal(definitions.missing.size, 0)
  t.ok(definitions.isShown(key))
  definitions.added(book('two').key)
  definitions.removed(book('two').key)
  t.equal(definitions.missing.size, 0)
})

t.test('the largest definition can be journalled and sent', async (t) => {
  const definitions = new Definitions()
  const frame = 'a:b{x:""}'.length
  const largest = prepareItem(`a:b{x:"${'y'.repeat(MAX_ITEM_BYTES - frame)}"}`)
  definitions.keep(largest)
  definitions.added(largest.key)
  const [record] = definitions.takeFresh()
  const { text } = definitionFromTuple(decodeTuple(record!))
  t.equal(text?.length, MAX_ITEM_BYTES - 'a:b'.length)
})
