import t from 'tap'
import { CellGc } from '../../../src/state/gc/cell-gc.js'
import { CellKind } from '../../../src/state/model/cell.js'
import { Partition } from '../../../src/state/partition/partition.js'

const WRITER = 'a@1'

function server(replica: string) {
  const partition = new Partition('')
  partition.writeAs(replica)
  const { own, table } = partition
  const entry = (item: string) => table.entry(table.namespace(CellKind.counter, 'vault'), item)
  const flush = () => {
    const prepared = partition.prepareFlush(1_000)
    if (prepared) partition.completeFlush(prepared)
  }
  const alter = (item: string, deposited: number) => {
    const row = table.findCell(entry(item), partition.replica(WRITER)!.index)
    table.setCounter(row, table.numberOf(row), { ...table.counterValue(row), deposited })
  }
  const pull = (from: Partition) => {
    const delta = from.deltaSince(WRITER, partition.known(WRITER), 100_000)
    if (delta) partition.merge(delta)
  }
  return { partition, own, entry, flush, alter, pull, quantity: (item: string) => table.total(entry(item)) }
}

for (const altered of [1_046, 0]) {
  t.test(`freeing waits for the repair of an own cell that memory has set to ${altered}`, async (t) => {
    const [writer, reader] = [server(WRITER), server('b@1')]
    writer.own.deposit(writer.entry('iron'), 46)
    writer.own.deposit(writer.entry('gone'), 1)
    writer.own.withdraw(writer.entry('gone'), 1)
    writer.flush()
    reader.pull(writer.partition)
    const freeing = new CellGc(writer.partition)
    const free = () => {
      for (let round = 0; round < 8; round++) {
        freeing.begin()
        freeing.step(100)
        writer.flush()
      }
      reader.pull(writer.partition)
    }
    writer.alter('iron', altered)
    free()
    t.equal(reader.quantity('iron'), 46)
    writer.partition.restoreOwn(reader.partition.deltaSince(WRITER, 0, 100_000)!)
    free()
    t.ok(writer.partition.ownReplica.sweptTo > 0, 'then it goes on')
    t.equal(reader.quantity('iron'), 46)
  })
}

t.test('a later write that replaces an altered cell leaves the right quantity and rights', async (t) => {
  const [writer, reader] = [server(WRITER), server('b@1')]
  writer.own.deposit(writer.entry('iron'), 18)
  writer.flush()
  reader.pull(writer.partition)
  reader.alter('iron', 1_018)
  reader.own.deposit(reader.entry('iron'), 2)
  writer.own.grant(writer.entry('iron'), 'b@1', 5)
  writer.flush()
  reader.pull(writer.partition)
  t.equal(reader.quantity('iron'), 20)
  t.equal(reader.own.rights(reader.entry('iron')), 7)
})
