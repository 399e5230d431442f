import t from 'tap'
import { pause } from '../../../src/base/util/deadline.js'
import { type Backend, MemoryBackend, type MeshNode } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { FaultyBackend } from '../../../src/testing/faulty-backend.js'
import { TestMesh } from '../../../src/testing.js'
import { nonEmpty } from '../../non-empty.js'
import { until } from '../../until.js'

const ITEM = 'minecraft:diamond'

/** Waits until each node is ready and has heard all others. */
async function met(mesh: TestMesh, ...nodes: readonly MeshNode[]): Promise<void> {
  await mesh.passUntil(Promise.all(nodes.map((node) => node.ready)))
  const areAlive = (node: MeshNode) =>
    node.members.list().filter(({ status }) => status === 'alive').length === nodes.length
  await until(() => nodes.every(areAlive), { mesh, stepMs: 100 })
}

t.test('servers without any link deposit, borrow, settle and audit', async (t) => {
  await using mesh = new TestMesh()
  const backend = new MemoryBackend()
  const one = await mesh.start('one', { backend })
  const two = await mesh.start('two', { backend })
  const three = await mesh.start('three', { backend, durability: 'group' })
  await met(mesh, one, two, three)
  await mesh.passUntil(one.storage('vault').deposit(ITEM, 100).reached('STRONG'))
  t.same(
    [one, two, three].map((node) => node.storage('vault').quantity(ITEM)),
    [100n, 100n, 100n],
  )
  t.equal(two.storage('vault').tryWithdraw(ITEM, 1), undefined, 'all rights are elsewhere')
  const taken = await mesh.passUntil(two.storage('vault').withdraw(ITEM, 60, { mode: 'optimistic' }))
  t.equal(await mesh.passUntil(taken.settled), 'confirmed')
  const anchor = { storage: 'vault', world: 'overworld', position: { x: 1, y: 2, z: 3 } }
  const { id } = await mesh.passUntil(three.anchors.create(anchor))
  await mesh.pass(1_000)
  t.equal(one.anchors.peek(id)?.storage, 'vault')
  const audit = await mesh.passUntil(one.audit.mesh())
  t.equal(audit.outcome, 'balanced')
  t.equal(audit.servers.length, 3)
})

t.test('a write in any partition is offered at once, not at the next look', async (t) => {
  await using mesh = new TestMesh()
  const options = { backend: new MemoryBackend(), worlds: ['nether', 'end'], syncIntervalMs: 10_000 }
  const one = await mesh.start('one', options)
  const two = await mesh.start('two', options)
  await met(mesh, one, two)
  await mesh.pass(35_000)
  for (const place of [{}, { world: 'nether' }, { world: 'end' }]) {
    one.storage('vault', place).deposit(ITEM, 1)
    await mesh.pass(100)
    t.equal(two.storage('vault', place).quantity(ITEM), 1n, JSON.stringify(place))
  }
})

t.test('a server gets what others wrote before they stopped', async (t) => {
  await using mesh = new TestMesh()
  const backend = new MemoryBackend()
  const one = await mesh.start('one', { backend })
  await mesh.passUntil(one.storage('vault').deposit(ITEM, 7).durable)
  await mesh.passUntil(one.stop())
  const two = await mesh.start('two', { backend })
  await mesh.passUntil(two.ready)
  t.equal(two.storage('vault').quantity(ITEM), 7n)
})

t.test('a new server merges its first large pieces in slices, and journals them', async (t) => {
  await using mesh = new TestMesh()
  const backend = new MemoryBackend()
  const one = await mesh.start('one', { backend })
  await mesh.passUntil(one.ready)
  for (let item = 0; item < 3000; item++) one.storage('vault').deposit(`minecraft:item_${item}`, 1)
  await mesh.passUntil(one.stop())
  const two = await mesh.start('two', { backend })
  await mesh.pass(1_000)
  await mesh.passUntil(two.stop())
  const again = await mesh.start('two', { backend: new MemoryBackend() })
  t.equal([...again.storage('vault').items()].length, 3000)
})

t.test('a server that lost its disk finds its former writes in the backend', async (t) => {
  await using mesh = new TestMesh()
  const backend = new MemoryBackend()
  const one = await mesh.start('one', { backend })
  await mesh.passUntil(one.ready)
  for (let count = 0; count < 200; count++) {
    await mesh.passUntil(one.storage('vault').deposit(ITEM, 1).durable)
  }
  await mesh.pass(3_000)
  mesh.crash('one')
  const again = await mesh.start('one', { backend, dataDir: '/another' })
  await mesh.passUntil(again.ready)
  t.equal(again.storage('vault').quantity(ITEM), 200n)
  const session = await backend.connect({ clusterId: 'test', serverId: 'reader', onNews: () => undefined })
  for (const { pieces } of nonEmpty(await session.cells.positions(''))) t.ok(pieces < 100, `${pieces} pieces`)
})

t.test('a backend that is away is a partition, not an outage', async (t) => {
  await using mesh = new TestMesh()
  const backend = new FaultyBackend(new MemoryBackend())
  const one = await mesh.start('one', { backend })
  const two = await mesh.start('two', { backend })
  await met(mesh, one, two)
  await mesh.passUntil(one.storage('vault').deposit(ITEM, 100).reached('STRONG'))
  backend.isAway = true
  await mesh.pass(20_000)
  t.equal(two.members.list().find(({ serverId }) => serverId === 'one')?.status, 'dead')
  one.storage('vault').deposit(ITEM, 5)
  t.ok(one.storage('vault').tryWithdraw(ITEM, 10), 'a backed withdrawal asks nobody')
  const taken = await mesh.passUntil(two.storage('vault').withdraw(ITEM, 20, { mode: 'optimistic' }))
  const late = await mesh.start('late', { backend })
  late.storage('vault').deposit(ITEM, 1)
  await mesh.pass(5_000)
  backend.heal()
  t.equal(await mesh.passUntil(taken.settled), 'confirmed')
  await mesh.passUntil(late.ready)
  await mesh.pass(5_000)
  for (const node of [one, two, late]) t.equal(node.storage('vault').quantity(ITEM), 76n)
})

t.test('a backend that comes back empty gets everything again', async (t) => {
  await using mesh = new TestMesh()
  const backend = new MemoryBackend()
  const one = await mesh.start('one', { backend })
  const two = await mesh.start('two', { backend })
  await met(mesh, one, two)
  await mesh.passUntil(one.storage('vault').deposit(ITEM, 3).reached('STRONG'))
  await mesh.passUntil(two.storage('vault').deposit(ITEM, 4).reached('STRONG'))
  await mesh.passUntil(one.stop())
  const operator = await backend.connect({ clusterId: 'test', serverId: 'operator', onNews: () => undefined })
  for (const { replica } of await operator.cells.positions('')) await operator.cells.forget('', replica)
  t.same(await operator.cells.positions(''), [])
  await mesh.pass(5_000)
  await mesh.passUntil(two.stop())
  const three = await mesh.start('three', { backend })
  await mesh.passUntil(three.ready)
  t.equal(three.storage('vault').quantity(ITEM), 7n, 'also what a server wrote that was not there')
})

t.test('calls that break and messages that go astray delay things, and break none', async (t) => {
  await using mesh = new TestMesh()
  const backend = new FaultyBackend(new MemoryBackend())
  const nodes = [await mesh.start('one', { backend }), await mesh.start('two', { backend })]
  await met(mesh, ...nodes)
  backend.faults = { broken: 0.02, lost: 0.1, doubled: 0.1, late: 0.1 }
  let expected = 0n
  for (let round = 0; round < 100; round++) {
    for (const node of nodes) node.storage('vault').deposit(ITEM, 3)
    expected += 6n
    if (round % 10 !== 9) continue
    const taken = await mesh.passUntil(
      nodes[round % 20 === 9 ? 0 : 1]!.storage('vault').withdraw(ITEM, 20, { mode: 'optimistic' }),
    )
    expected -= (await mesh.passUntil(taken.settled)) === 'confirmed' ? 20n : 0n
  }
  backend.heal()
  await mesh.pass(20_000)
  for (const node of nodes) t.equal(node.storage('vault').quantity(ITEM), expected)
  t.equal((await mesh.passUntil(nodes[0]!.audit.mesh())).outcome, 'balanced')
})

t.test('a server with links and a backend passes on what each of them brings', async (t) => {
  await using mesh = new TestMesh()
  const backend = new MemoryBackend()
  const both = await mesh.start('both', {
    backend,
    strongKeys: 'mesh',
    listen: { host: 'both', port: 0 },
  })
  const linked = await mesh.start('linked')
  const stored = await mesh.start('stored', { backend, strongKeys: 'mesh' })
  await met(mesh, both, linked, stored)
  linked.storage('vault').deposit(ITEM, 1)
  stored.storage('vault').deposit(ITEM, 2)
  both.storage('vault').deposit(ITEM, 4)
  await mesh.pass(5_000)
  for (const node of [both, linked, stored]) t.equal(node.storage('vault').quantity(ITEM), 7n)
})

t.test('the text of a large item reaches servers that share a backend only', async (t) => {
  await using mesh = new TestMesh()
  const backend = new MemoryBackend()
  const one = await mesh.start('one', { backend })
  const two = await mesh.start('two', { backend })
  await met(mesh, one, two)
  const book = `written_book[pages="${'long '.repeat(1_000)}"]`
  await mesh.passUntil(one.storage('vault').deposit(book, 1).reached('STRONG'))
  t.equal(two.storage('vault').quantity(book), 1n)
  t.equal(two.storage('vault').items().next().value?.quantity, 1n)
})

t.test('a replica that is part of another one by now leaves the backend', async (t) => {
  await using mesh = new TestMesh()
  const backend = new MemoryBackend()
  const options = { backend, formerGraceMs: 1_000 }
  const one = await mesh.start('one', options)
  const two = await mesh.start('two', options)
  await met(mesh, one, two)
  await mesh.passUntil(two.storage('vault').deposit(ITEM, 5).reached('STRONG'))
  const { replica: former } = two.status()
  mesh.crash('two')
  const again = await mesh.start('two', { ...options, dataDir: '/another' })
  await met(mesh, one, again)
  t.not(again.status().replica, former)
  const session = await backend.connect({ clusterId: 'test', serverId: 'reader', onNews: () => undefined })
  const isThere = async () => (await session.cells.positions('')).some(({ replica }) => replica === former)
  t.ok(await isThere())
  while (await isThere()) await mesh.pass(1_000)
  await mesh.passUntil(one.stop())
  const three = await mesh.start('three', options)
  await mesh.passUntil(three.ready)
  t.equal(three.storage('vault').quantity(ITEM), 5n)
})

t.test('such a replica leaves all its worlds together, not one a minute', async (t) => {
  await using mesh = new TestMesh()
  const backend = new MemoryBackend()
  const worlds = ['w1', 'w2', 'w3', 'w4', 'w5', 'w6']
  const options = { backend, worlds, formerGraceMs: 1_000 }
  const before = await mesh.start('one', options)
  await mesh.passUntil(before.ready)
  for (const world of worlds) before.storage('vault', { world }).deposit(ITEM, 5)
  await mesh.pass(3_000)
  const { partitions, replica: former } = before.status()
  mesh.crash('one')
  await mesh.start('one', { ...options, dataDir: '/another' })
  const { cells } = await backend.connect({ clusterId: 'test', serverId: 'reader', onNews: () => undefined })
  const countLeft = async () => {
    const positions = await Promise.all(partitions.map(({ partition }) => cells.positions(partition)))
    return positions.flat().filter(({ replica }) => replica === former).length
  }
  t.equal(await countLeft(), worlds.length + 1)
  await mesh.pass(130_000)
  t.equal(await countLeft(), 0)
})

t.test('a server that writes faster than its backend answers keeps both reading and sending', async (t) => {
  await using mesh = new TestMesh()
  const store = new MemoryBackend()
  const worlds = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h']
  const quiet = await mesh.start('quiet', { backend: store, worlds })
  const late =
    <Query, Answer>(call: (query: Query) => Promise<Answer>) =>
    (query: Query) =>
      pause(coreOf(quiet).environment.scheduler, 100).then(() => call(query))
  const slow: Backend = {
    name: store.name,
    async connect(options) {
      const { cells, ...session } = await store.connect(options)
      return { ...session, cells: { ...cells, offer: late(cells.offer), positions: late(cells.positions) } }
    },
  }
  const busy = await mesh.start('busy', { backend: slow, worlds })
  await mesh.passUntil(busy.ready)
  for (let step = 0; step < 1_000; step++) {
    busy.storage('farm').deposit(ITEM, 1)
    if (step % 10 === 0) quiet.storage('vault').deposit(ITEM, 1)
    await mesh.pass(10)
  }
  t.ok(busy.storage('vault').quantity(ITEM) > 70n, 'it reads')
  t.ok(quiet.storage('farm').quantity(ITEM) > 850n, 'it sends')
})
