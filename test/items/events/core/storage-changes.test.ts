import fc from 'fast-check'
import t from 'tap'
import { RenamedIds } from '../../../../src/base/model/items/item-names.js'
import { type StorageChange, StorageChanges } from '../../../../src/items/events/core/storage-changes.js'
import { CellKind } from '../../../../src/state/model/cell.js'
import { Partition } from '../../../../src/state/partition/partition.js'
import { markToValue } from '../../../../src/state/partition/watermark-pruner.js'
import { History, step } from '../../../state/history.js'
import { Followed } from './followed.js'

t.test('random histories: the sum of all changes is that of the quantity, on every server', async () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 120 }), (steps) => {
      const history = new History()
      const followed = new Map(history.servers.map((at) => [at.name, new Followed(at.partition)]))
      for (const action of steps) {
        history.run(action)
        for (const { name, partition } of history.servers) {
          // A restart makes another partition.
          if (followed.get(name)!.partition === partition) followed.get(name)!.check()
          else followed.set(name, new Followed(partition))
        }
      }
    }),
    { numRuns: 300 },
  )
})

function follow(names = new RenamedIds()) {
  const partition = new Partition('')
  partition.writeAs('a@1')
  const changes: StorageChange[] = []
  const watcher = new StorageChanges(partition, names, (more) => changes.push(...more))
  const entryOf = (item: string) =>
    partition.table.entry(partition.table.namespace(CellKind.counter, 's'), item)
  const flush = () => partition.completeFlush(partition.prepareFlush(1_000)!)
  return { partition, changes, watcher, entryOf, flush }
}

const told = ({ item, deposited, withdrawn, compensated }: StorageChange) =>
  [item, deposited, withdrawn, compensated] as const

t.test('own writes show when they are durable: one change for each item and flush', async (t) => {
  const { changes, entryOf, flush, partition, watcher } = follow()
  partition.own.deposit(entryOf('x'), 5)
  partition.own.deposit(entryOf('y'), 1)
  partition.own.withdraw(entryOf('x'), 2)
  t.same(changes, [])
  flush()
  t.same(changes.map(told), [
    ['x', 5, 2, 0],
    ['y', 1, 0, 0],
  ])
  t.match(changes[0], { writer: 'a@1', storage: 's', number: 1 })
  partition.own.compensate(entryOf('x'), 2)
  flush()
  t.same(told(changes[2]!), ['x', 2, 0, 2], 'what a withdrawal gave back')
  watcher.close()
  partition.own.deposit(entryOf('x'), 5)
  flush()
  t.equal(changes.length, 3, 'nobody listens any more')
})

t.test('rights that move, and items that get another name, are no changes', async (t) => {
  const names = new RenamedIds()
  names.replace([{ from: 'grass', to: 'short_grass' }])
  const { changes, entryOf, flush, partition } = follow(names)
  const [former, present] = [entryOf('grass'), entryOf('short_grass')]
  partition.own.deposit(former, 10)
  flush()
  t.same(changes.map(told), [['short_grass', 10, 0, 0]])
  partition.own.grant(former, 'b@1', 3)
  flush()
  const move = [
    { entry: former, withdrawn: 7 },
    { entry: present, deposited: 7 },
  ]
  partition.own.batch(move)
  flush()
  t.equal(changes.length, 1)
  partition.own.batch([...move].reverse())
  partition.own.deposit(present, 4)
  flush()
  t.same(told(changes[1]!), ['short_grass', 4, 0, 0], 'what was put in meanwhile')
})

t.test('a cell that was emptied and swept elsewhere is reported before its row is freed', async (t) => {
  const partition = new Partition('p')
  partition.writeAs('a@1')
  const withdrawals: unknown[] = []
  const span = { partition: 'p', replica: 'b@1', repair: false }
  const value = { deposited: 31, withdrawn: 0, compensated: 0, granted: [] }
  const counter = { kind: CellKind.counter, number: 1, namespace: 's', key: 'x', value } as const
  partition.merge({ ...span, from: 0, to: 1, horizon: 1, cells: [counter] })
  new StorageChanges(partition, new RenamedIds(), (changes) => withdrawals.push(...changes))
  const mark = {
    kind: CellKind.swept,
    number: 3,
    namespace: '',
    key: '',
    value: markToValue('b@1', 2),
  } as const
  partition.merge({ ...span, from: 1, to: 3, horizon: 3, cells: [mark] })
  t.match(withdrawals, [{ item: 'x', withdrawn: 31 }])
})
