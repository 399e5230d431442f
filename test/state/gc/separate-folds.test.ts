import t from 'tap'
import { decodeTuple } from '../../../src/base/codec/safe-cbor.js'
import { cellsInRuns } from '../../../src/durable/commit/snapshotter.js'
import { deltaFromTuple } from '../../../src/state/codec/delta-codec.js'
import { FoldWriter } from '../../../src/state/gc/fold-writer.js'
import { type Cell, CellKind } from '../../../src/state/model/cell.js'
import { Partition } from '../../../src/state/partition/partition.js'

const HEIR = 'heir@000001'

const deposit = (key: string, deposited: number) => ({
  kind: CellKind.counter,
  namespace: 's',
  key,
  value: { deposited, withdrawn: 0, compensated: 0, granted: [] },
})
const foldCell = (by: string, last: string) => ({
  kind: CellKind.fold,
  namespace: '',
  key: '0',
  value: [0, by, last],
})

function server(replica: string) {
  const partition = new Partition('p')
  partition.writeAs(replica)
  const merge = (writer: string, ...written: object[]) => {
    const from = partition.known(writer)
    const cells = written.map((cell, place) => ({ ...cell, number: from + place + 1 }) as Cell)
    const to = from + cells.length
    partition.merge({ partition: 'p', replica: writer, from, to, horizon: to, repair: false, cells })
  }
  const flush = () => {
    for (let next = partition.prepareFlush(1e6); next; next = partition.prepareFlush(1e6))
      partition.completeFlush(next)
  }
  return { flush, fold: new FoldWriter(partition), merge, partition }
}

const totalOf = (partition: Partition) => partition.table.findNamespace(CellKind.counter, 's')!.totalItems

t.test('a long fold finishes although another begins at every step', async (t) => {
  const { flush, fold, merge, partition } = server(HEIR)
  merge('large@000001', ...Array.from({ length: 200 }, (_, number) => deposit(`item-${number}`, 1)))
  fold.begin('large@000001', true)
  let matches = 0
  for (; matches < 150 && fold.doneAt('large@000001') === undefined; matches++) {
    merge(`match-${matches}@000001`, deposit(`item-${matches}`, 1))
    fold.begin(`match-${matches}@000001`, true)
    flush()
    fold.step(10, 0)
    flush()
  }
  t.type(fold.doneAt('large@000001'), 'number')
  t.equal(fold.doneAt(`match-${matches - 1}@000001`), undefined)
  t.equal(totalOf(partition), 200 + matches)
})

t.test(
  'a successor is not released before the fold that it had begun, whose cell a crash has lost',
  async (t) => {
    const { flush, fold, merge, partition } = server(HEIR)
    const [first, second] = ['first@000001', 'second@000001']
    merge(first, deposit('x', 64))
    merge(second, foldCell(second, first), deposit('x', 64))
    const { own, table } = partition
    own.setObjectAlone(table.entry(table.namespace(CellKind.fold, ''), '0'), [0, HEIR, second])
    own.touch(table.entry(table.namespace(CellKind.counter, 's'), 'x'))
    flush()
    for (let steps = 0; steps < 20 && fold.doneAt(second) === undefined; steps++) {
      fold.step(100, 0)
      flush()
    }
    fold.release(second)
    flush()
    t.strictSame(partition.removeDropped(100), [second])
    t.equal(totalOf(partition), 64)
  },
)

t.test(
  'a snapshot keeps a fold whose cell was reused before this server heard that it is over',
  async (t) => {
    const { merge, partition } = server('late@000001')
    merge('gone@000001', deposit('x', 64))
    merge(HEIR, foldCell(HEIR, 'gone@000001'), deposit('x', 64))
    merge(HEIR, foldCell(HEIR, 'next@000001'))
    const restarted = new Partition('p')
    for (const { replica } of partition.replicas())
      for (const record of [...cellsInRuns(partition, replica, false)].flat())
        restarted.merge(deltaFromTuple(decodeTuple(record)))
    t.equal(totalOf(restarted), 64)
    t.equal(restarted.replica(HEIR)!.checksum, partition.replica(HEIR)!.checksum)
  },
)
