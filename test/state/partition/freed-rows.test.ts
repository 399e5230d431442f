import t from 'tap'
import { FoldWriter } from '../../../src/state/gc/fold-writer.js'
import { type Cell, CellKind } from '../../../src/state/model/cell.js'
import { Partition } from '../../../src/state/partition/partition.js'
import { markToValue } from '../../../src/state/partition/watermark-pruner.js'

const [HEIR, SELF] = ['heir@000001', 'self@000001']

function witness() {
  const partition = new Partition('p')
  partition.writeAs(SELF)
  const merge = (cell: Omit<Cell, 'number'>) => {
    const from = partition.known(HEIR)
    const cells = [{ ...cell, number: from + 1 } as Cell]
    partition.merge({
      partition: 'p',
      replica: HEIR,
      from,
      to: from + 1,
      horizon: from + 1,
      repair: false,
      cells,
    })
  }
  const fold = (last: string) =>
    merge({ kind: CellKind.fold, namespace: '', key: '0', value: [0, HEIR, last] })
  const emptyCell = () => {
    const value = { deposited: 0, withdrawn: 0, compensated: 0, granted: [] }
    merge({ kind: CellKind.counter, namespace: 'lot', key: 'sword', value })
    return partition.table.findNamespace(CellKind.counter, 'lot')!.entries.get('sword')!
  }
  /** The heir sweeps its cells, and garbage collection frees the entries that are left without any. */
  const collect = () => {
    merge({ kind: CellKind.swept, namespace: '', key: '', value: markToValue(HEIR, partition.known(HEIR)) })
    partition.swept.pass()
    partition.swept.removeEntries(100, [])
  }
  return { collect, emptyCell, fold, partition }
}

t.test('a second fold does not visit an entry that was collected after the first one', async (t) => {
  const { collect, emptyCell, fold, partition } = witness()
  fold('first@000001')
  emptyCell()
  partition.folds.gone.retired.set('first', 'first@000001')
  partition.forgetRetired('first@000001')
  collect()
  for (let round = 0; round < 3; round++) Array.from(partition.sleepers.rest(true))
  t.equal(partition.table.awakeNamespace(CellKind.counter, 'lot'), undefined)
  fold('second@000001')
  t.doesNotThrow(() => new FoldWriter(partition).step(100, 0))
})

t.test('every holder hears of a row that is collected, unless one of them needs it', async (t) => {
  const { collect, emptyCell, partition } = witness()
  const entry = emptyCell()
  const forgotten: string[] = []
  const forget = (row: typeof entry) => forgotten.push(partition.table.keyOf(row))
  const needy = { forget, needs: () => true }
  for (const holder of [{ forget }, needy, { forget }]) partition.table.holders.add(holder)
  collect()
  t.strictSame(forgotten, [])
  partition.table.holders.delete(needy)
  collect()
  t.strictSame(forgotten, ['sword', 'sword'])
})

t.test('a freed row can be neither read nor written', async (t) => {
  const { collect, emptyCell, partition } = witness()
  const entry = emptyCell()
  collect()
  const violation = /D8/
  t.throws(() => partition.table.keyOf(entry), violation)
  t.throws(() => partition.own.touch(entry), violation)
  t.throws(() => partition.own.deposit(entry, 1), violation)
})
