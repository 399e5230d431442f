import t from 'tap'
import { FoldWriter } from '../../../src/state/gc/fold-writer.js'
import { CellKind } from '../../../src/state/model/cell.js'
import { Partition } from '../../../src/state/partition/partition.js'

/** A server that has written a cell as b@1, b@2 and b@3, one after the other. */
function written(): Partition {
  const partition = new Partition('p')
  const entry = partition.table.entry(partition.table.namespace(CellKind.counter, 'vault'), 'sim:item')
  for (const replica of ['b@1', 'b@2', 'b@3']) {
    partition.writeAs(replica)
    partition.own.deposit(entry, 10)
    partition.completeFlush(partition.prepareFlush(1_000)!)
  }
  return partition
}

t.test('a replica that another process may still write is not reclaimed', async (t) => {
  const partition = written()
  partition.writtenElsewhere = new Set(['b@1'])
  const fold = new FoldWriter(partition)
  t.same(
    fold.formers().map(({ replica }) => replica),
    ['b@2'],
  )
  fold.begin('b@2')
  t.ok(partition.own.isEmpty, 'a fold of b@2 would include b@1')
  partition.writtenElsewhere = new Set()
  fold.begin('b@2')
  t.notOk(partition.own.isEmpty)
})
