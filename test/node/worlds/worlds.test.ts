import t from 'tap'
import { ConflictError, InvalidArgumentError, WorldNotHostedError } from '../../../src/base/model/errors.js'
import { partitionOfWorld } from '../../../src/durable/commit/partitions.js'
import { inspect } from '../../../src/node/inspect.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { CellKind } from '../../../src/state/model/cell.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'
import { until } from '../../until.js'

const DIRT = 'minecraft:dirt'
const chest = (node: MeshNode) => node.storage('chest', { world: 'nether' })
const partition = (node: MeshNode) => inspect(node).partitions.get(partitionOfWorld('nether'))

async function netherOnA(mesh: TestMesh) {
  const a = await mesh.start('a', { worlds: ['nether'] })
  const b = await mesh.start('b')
  await mesh.passUntil(b.ready)
  return { a, b }
}

t.test('a world comes to a running server with its data, and stays after a restart', async (t) => {
  await using mesh = new TestMesh()
  const { a, b } = await netherOnA(mesh)
  chest(a).deposit(DIRT, 100)
  t.throws(() => chest(b), WorldNotHostedError)
  t.same([a.worlds.list(), b.worlds.list()], [['nether'], []])
  await mesh.passUntil(b.worlds.add('nether'))
  t.equal(chest(b).quantity(DIRT), 100n)
  const taken = await mesh.passUntil(chest(b).withdraw(DIRT, 40, { mode: 'backed' }))
  t.equal(taken.kind, 'backed')
  await mesh.pass(2_000)
  t.same([a.worlds.otherHosts('nether'), b.worlds.otherHosts('nether')], [['b'], ['a']])
  t.equal(chest(a).quantity(DIRT), 60n)
  mesh.crash('b', { losePower: true })
  const again = await mesh.start('b')
  t.same(again.worlds.list(), ['nether'])
  t.equal(chest(again).quantity(DIRT), 60n)
})

t.test('a server that cannot record its worlds says so once, and keeps trying', async (t) => {
  await using mesh = new TestMesh()
  const { a } = await netherOnA(mesh)
  const said: string[] = []
  const note = (_fields: object, message: string) => void said.push(message)
  const c = await mesh.start('c', {
    role: 'member',
    logger: { debug() {}, info: note, warn: note, error: note },
  })
  await mesh.passUntil(c.ready)
  const adding = t.rejects(c.worlds.add('nether'))
  for (const other of ['a', 'b']) mesh.cut('c', other)
  await mesh.pass(60_000)
  t.equal(said.filter((message) => message.includes('which worlds this server hosts')).length, 1)
  mesh.heal()
  await mesh.passUntil(adding)
  await mesh.pass(30_000)
  t.same(a.worlds.otherHosts('nether'), ['c'])
})

t.test('a dropped world leaves nothing behind, and can come back', async (t) => {
  await using mesh = new TestMesh()
  const { a, b } = await netherOnA(mesh)
  await mesh.passUntil(b.worlds.add('nether'))
  const before = chest(b)
  chest(a).deposit(DIRT, 10)
  before.deposit(DIRT, 5)
  await mesh.passUntil(b.worlds.drop('nether'))
  t.same(b.worlds.list(), [])
  t.equal(partition(b), undefined)
  t.throws(() => chest(b), WorldNotHostedError)
  t.throws(() => before.deposit(DIRT, 1), WorldNotHostedError)
  t.equal(chest(a).quantity(DIRT), 15n)
  t.equal(chest(a).tryWithdraw(DIRT, 15)?.kind, 'backed', 'its rights were handed over')
  await mesh.pass(2_000)
  t.same(a.worlds.otherHosts('nether'), [])
  t.equal(inspect(a).knownServers(partitionOfWorld('nether')).length, 1)

  mesh.crash('b')
  const again = await mesh.start('b')
  t.same(again.worlds.list(), [], 'the journal says so')
  await mesh.passUntil(again.worlds.add('nether'))
  chest(again).deposit(DIRT, 7)
  await mesh.pass(5_000)
  t.same([chest(a).quantity(DIRT), chest(again).quantity(DIRT)], [7n, 7n], 'no number was used twice')
  t.equal(inspect(again).replica, inspect(b).replica)
})

t.test('the last copy of a world goes only when forced', async (t) => {
  await using mesh = new TestMesh()
  const { a, b } = await netherOnA(mesh)
  chest(a).deposit(DIRT, 10)
  await t.rejects(mesh.passUntil(a.worlds.drop('nether')), ConflictError)
  await t.rejects(mesh.passUntil(b.worlds.drop('nether')), WorldNotHostedError)
  chest(a).deposit(DIRT, 1)
  t.equal(chest(a).quantity(DIRT), 11n)
  await mesh.passUntil(a.worlds.drop('nether', { force: true }))
  t.same(a.worlds.list(), [])
  await mesh.passUntil(b.worlds.add('nether'))
  t.equal(chest(b).quantity(DIRT), 0n)
})

t.test('a world with writes that wait for a number is not dropped, not even when forced', async (t) => {
  await using mesh = new TestMesh()
  const { a, b } = await netherOnA(mesh)
  await mesh.passUntil(b.worlds.add('nether'))
  const { address } = a
  mesh.crash('a')
  mesh.crash('b')
  // It has peers that may know more of its writes, and reaches none.
  const again = await mesh.start('b', { peers: [address] })
  chest(again).deposit(DIRT, 5)
  await mesh.pass(1_000)
  t.equal(again.status().numberingHeld, true)
  await t.rejects(mesh.passUntil(again.worlds.drop('nether', { force: true })), /have not been replicated/)
  t.same(again.worlds.list(), ['nether'])
  t.equal(chest(again).quantity(DIRT), 5n)
})

t.test('rights that reach a server after it has dropped their world come back', async (t) => {
  await using mesh = new TestMesh()
  const { a, b } = await netherOnA(mesh)
  chest(a).deposit(DIRT, 10)
  await mesh.passUntil(b.worlds.add('nether'))
  await mesh.passUntil(b.worlds.drop('nether'))
  // As an answer to an old request would.
  const { own, table } = partition(a)!
  own.grant(table.entry(table.namespace(CellKind.counter, 'chest'), DIRT), inspect(b).replica, 10)
  chest(a).deposit(DIRT, 1)
  await mesh.pass(1_000)
  t.equal(chest(a).tryWithdraw(DIRT, 11), undefined)
  const taken = await mesh.passUntil(chest(a).withdraw(DIRT, 11, { mode: 'optimistic' }))
  t.equal(taken.kind, 'provisional')
  t.equal(await mesh.passUntil(taken.settled), 'confirmed')
  t.same(b.worlds.list(), [])
  await mesh.pass(5_000)
  t.equal(partition(b), undefined, 'it has dropped the world again')
})

t.test(
  'a visit to a dropped world that a crash interrupts goes on; the application may host it',
  async (t) => {
    await using mesh = new TestMesh()
    const { a, b } = await netherOnA(mesh)
    chest(a).deposit(DIRT, 10)
    await mesh.passUntil(b.worlds.add('nether'))
    await mesh.passUntil(b.worlds.drop('nether'))
    const { own, table } = partition(a)!
    own.grant(table.entry(table.namespace(CellKind.counter, 'chest'), DIRT), inspect(b).replica, 10)
    const taken = await mesh.passUntil(chest(a).withdraw(DIRT, 10, { mode: 'optimistic' }))
    await until(() => partition(b), { mesh, stepMs: 1 })
    await mesh.pass(20)
    mesh.crash('b')
    const again = await mesh.start('b')
    t.same(again.worlds.list(), [])
    t.throws(() => chest(again), WorldNotHostedError)
    await mesh.passUntil(again.worlds.add('nether'))
    t.same(again.worlds.list(), ['nether'])
    chest(again).deposit(DIRT, 3)
    t.equal(await mesh.passUntil(taken.settled), 'confirmed')
    await mesh.pass(15_000)
    t.equal(chest(again).quantity(DIRT), 3n, 'it stays')
    t.equal(chest(a).quantity(DIRT), 3n)
  },
)

t.test('two hosts never both drop a world because of each other', async (t) => {
  await using mesh = new TestMesh()
  const a = await mesh.start('a', { worlds: ['nether'] })
  const b = await mesh.start('b', { worlds: ['nether'] })
  await mesh.passUntil(b.ready)
  chest(a).deposit(DIRT, 10)
  await mesh.pass(3_000)
  const drops = [a, b].map((node) => node.worlds.drop('nether', { timeoutMs: 3_000 }))
  await mesh.passUntil(Promise.allSettled(drops))
  const hosts = [a, b].filter((node) => node.worlds.list().length > 0)
  t.ok(hosts.length > 0)
  chest(hosts[0]!).deposit(DIRT, 1)
  t.equal(chest(hosts[0]!).quantity(DIRT), 11n)
})

t.test('a crash at any moment of a drop loses nothing', async (t) => {
  const outcomes = new Set<number>()
  for (let afterMs = 0; afterMs < 600; afterMs += 25) {
    await using mesh = new TestMesh({ seed: afterMs })
    const a = await mesh.start('a', { worlds: ['nether'] })
    const b = await mesh.start('b', { worlds: ['nether'] })
    await mesh.passUntil(b.ready)
    chest(a).deposit(DIRT, 10)
    chest(b).deposit(DIRT, 5)
    await mesh.pass(3_000)
    b.worlds.drop('nether').catch(() => undefined)
    await mesh.pass(afterMs)
    mesh.crash('b', { losePower: true })
    const again = await mesh.start('b')
    await mesh.passUntil(again.ready)
    await mesh.pass(5_000)
    outcomes.add(again.worlds.list().length)
    t.same(a.worlds.otherHosts('nether'), again.worlds.list().length > 0 ? ['b'] : [])
    await mesh.passUntil(again.worlds.add('nether'))
    chest(again).deposit(DIRT, 1)
    await mesh.pass(5_000)
    t.same([chest(a).quantity(DIRT), chest(again).quantity(DIRT)], [16n, 16n], `${afterMs} ms`)
  }
  t.equal(outcomes.size, 2, 'some crashes came before the end, and some after it')
})

t.test('only hosts get the data of a world, measured on their links', async (t) => {
  await using mesh = new TestMesh()
  const a = await mesh.start('a', { worlds: ['nether'] })
  const b = await mesh.start('b', { worlds: ['nether'] })
  // A keeper would be sent the ledger lines.
  const c = await mesh.start('c', { keeper: false })
  await mesh.passUntil(Promise.all([b.ready, c.ready]))
  await mesh.pass(3_000)
  const received = () =>
    [b, c].map((node) =>
      [...inspect(node).links.values()].reduce((sum, { counters }) => sum + counters.bytesIn, 0),
    )
  const before = received()
  for (let kind = 0; kind < 5_000; kind++) chest(a).deposit(`minecraft:kind_${kind}`, 1)
  await mesh.pass(1_000)
  const [host, other] = received().map((bytes, index) => bytes - before[index]!)
  t.ok(host! > 5_000 * 8, `${host} bytes to a host`)
  t.ok(other! < host! / 20, `${other} bytes to a server without the world`)
})

t.test('malformed calls are refused', async (t) => {
  await using mesh = new TestMesh()
  const { worlds } = await mesh.start('a')
  await t.rejects(worlds.add(''), InvalidArgumentError)
  await t.rejects(worlds.add('nether', { timeoutMs: -1 }), InvalidArgumentError)
  await t.rejects(worlds.drop('nether', { force: 1 as never }), InvalidArgumentError)
  await t.rejects(worlds.drop('nether', { forced: true } as never), InvalidArgumentError)
})
