import t from 'tap'
import {
  MemberDirectory,
  type MemberRecord,
  memberFromValue,
  memberToValue,
} from '../../../src/mesh/membership/members.js'
import { CellKind, type Delta } from '../../../src/state/model/cell.js'
import { Partition } from '../../../src/state/partition/partition.js'

const quiet = { debug() {}, info() {}, warn() {}, error() {} }

function record(replica: string, address: string): MemberRecord {
  const publicKey = new Uint8Array(32)
  const about = { version: '1', publicKey, memoryOnly: true, departed: false, startedMs: 0 }
  return { replica, address, worlds: [], ...about }
}

/** The first write of a replica: its member cell. */
function joins(server: string, incarnation: number, address: string): Delta {
  const replica = `${server}@${String(incarnation).padStart(5, '0')}`
  const value = memberToValue(record(replica, address))
  const cell = { kind: CellKind.member, number: 1, namespace: '', key: server, value }
  return { partition: '', replica, from: 0, to: 1, horizon: 1, repair: false, cells: [cell] }
}

t.test('what a record costs does not grow with the incarnations and servers before it', async (t) => {
  let directory: MemberDirectory | undefined
  const shared = new Partition('', (entry, writer) => directory?.changed(entry, writer))
  shared.writeAs('self@1')
  directory = new MemberDirectory(shared, quiet)
  let visits = 0
  const { objectValue } = shared.table
  shared.table.objectValue = (cell) => {
    visits += 1
    return objectValue.call(shared.table, cell)
  }
  const visitsOf = (delta: Delta): number => {
    visits = 0
    shared.merge(delta)
    return visits
  }
  const first = visitsOf(joins('mini-1', 1, 'ws://first'))
  for (let restart = 2; restart <= 1_100; restart++) shared.merge(joins('mini-1', restart, `ws://${restart}`))
  for (let other = 0; other < 1_100; other++) shared.merge(joins(`other-${other}`, 1, 'ws://other'))
  t.equal(visitsOf(joins('mini-1', 1_101, 'ws://last')), first, 'cells read for one record')
  t.equal(first, 2, 'one for the checksum, and one for the directory')
  t.equal(directory.get('mini-1')?.address, 'ws://last')
  t.equal(directory.all().size, 1_101)
})

t.test('a join takes as many steps after ten thousand incarnations as after a thousand', async (t) => {
  let directory: MemberDirectory | undefined
  const shared = new Partition('', (entry, writer) => directory?.changed(entry, writer))
  shared.writeAs('self@1')
  directory = new MemberDirectory(shared, quiet)
  // Each cell that is looked at on the way to another one is asked for its replica.
  const { cellReplica } = shared.table as unknown as { cellReplica: { get(cell: number): number } }
  const { get } = cellReplica
  let steps = 0
  cellReplica.get = (cell) => {
    steps += 1
    return get.call(cellReplica, cell)
  }
  const stepsOf = (restart: number): number => {
    steps = 0
    shared.merge(joins('mini', restart, `ws://${restart}`))
    return steps
  }
  const costs = new Map<number, number>()
  for (let restart = 1; restart <= 10_001; restart++) costs.set(restart, stepsOf(restart))
  t.equal(costs.get(1_001), costs.get(10_001))
  t.ok(costs.get(10_001)! <= 8, `${costs.get(10_001)} steps`)
  t.ok(Math.max(...costs.values()) <= 1_000, 'and none of them took many')
  t.equal(directory.get('mini')?.address, 'ws://10001')
})

t.test('the latest incarnation describes a server, in whatever order the records come', async (t) => {
  let directory: MemberDirectory | undefined
  const shared = new Partition('', (entry, writer) => directory?.changed(entry, writer))
  shared.writeAs('self@1')
  directory = new MemberDirectory(shared, quiet)
  shared.merge(joins('a', 2, 'ws://second'))
  shared.merge(joins('a', 1, 'ws://first'))
  t.equal(directory.get('a')?.address, 'ws://second')
  const lie = joins('b', 3, 'ws://lie')
  shared.merge({ ...lie, cells: lie.cells.map((cell) => ({ ...cell, key: 'a' })) as Delta['cells'] })
  t.equal(directory.get('a')?.address, 'ws://second', 'a server speaks for itself only')
  t.equal(directory.get('b'), undefined)
  const entry = shared.table.findNamespace(CellKind.member, '')!.entries.get('a')!
  directory.changed(entry, undefined)
  t.equal(directory.get('a')?.address, 'ws://second', 'read again as a whole')
  t.equal(new MemberDirectory(shared, quiet).get('a')?.address, 'ws://second', 'after a restart')
  directory.announced('self', record('self@1', 'ws://self'))
  t.equal(directory.get('self')?.address, 'ws://self')
})

t.test(
  'the start of a hand-over follows the fields that earlier versions read, and may be missing',
  async (t) => {
    const key = new Uint8Array(32)
    const earlier = [0, 'a@1', '', [], '0.4.0', key, false, false, 0, 3, null, 0, '{}', 'handing-over', false]
    const read = memberFromValue(earlier)
    t.strictSame([read.keeper, read.handsOverInStart], ['handing-over', undefined])
    t.strictSame(memberToValue({ ...read, handsOverInStart: 7 }), [...earlier, 'admitted', 7])
    t.equal(memberFromValue([...earlier, 'admitted', 7]).handsOverInStart, 7)
  },
)
