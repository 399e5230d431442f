import t from 'tap'
import { browseHandlers } from '../../../src/admin/handlers/browse.js'
import {
  createSyncProvider,
  MemoryBackend,
  type MeshNode,
  type SyncNodeOptions,
  WorldPosition,
} from '../../../src/index.js'
import { isNodeStarting } from '../../../src/node/access/game-api.js'
import { coreOf } from '../../../src/node/internals.js'
import { FaultyBackend } from '../../../src/testing/faulty-backend.js'
import { TestTime } from '../../../src/testing/test-time.js'
import { TestMesh } from '../../../src/testing.js'
import { DEFAULT_DISK_PROFILE } from '../../../src/virtual/disk/store.js'
import { Machine } from '../../../src/virtual/machine.js'
import { DEFAULT_PROFILE, NetworkConditions } from '../../../src/virtual/network/conditions.js'
import { VirtualNetwork } from '../../../src/virtual/network/network.js'
import { warningsOf } from '../../saves/carrier.js'

const GAME = {
  player: { create: () => ({ bag: {} }), inventory: (hero: { bag: Record<string, number> }) => hero.bag },
}
const NOT_LOADED = { code: 'NOT_LOADED', retryable: true }
const UNREACHABLE = { code: 'BACKEND_UNREACHABLE' }
const MOTD = Uint8Array.of(1)
const PLACE = { world: 'overworld', position: { x: 0, y: 0, z: 0 } }

async function withShop(mesh: TestMesh): Promise<MeshNode> {
  const { node } = await mesh.startServer('lobby', GAME)
  node.storage('shop').deposit('sword', 10)
  node.state.set('motd', MOTD)
  await mesh.passUntil(node.flush())
  return node
}

t.test('a new server and a restarted one start with what the mesh holds', async (t) => {
  await using mesh = new TestMesh({ roundTripMs: 100 })
  const lobby = await withShop(mesh)
  const position = { x: 1, y: 2, z: 3 }
  const anchor = await mesh.passUntil(lobby.anchors.create({ storage: 'shop', world: 'overworld', position }))
  const mine = await mesh.startServer('mine', GAME)
  t.equal(mine.node.storage('shop').quantity('sword'), 10n)
  t.same(mine.node.state.get('motd'), MOTD)
  t.equal(mine.node.anchors.peek(anchor.id)?.storage, 'shop')
  await mesh.passUntil(mine.stop())
  await mesh.passUntil(lobby.storage('shop').deposit('sword', 5).durable)
  t.equal((await mesh.startServer('mine', GAME)).node.storage('shop').quantity('sword'), 15n)
})

t.test('a server that has never loaded refuses every read, also after a restart', async (t) => {
  await using mesh = new TestMesh()
  await withShop(mesh)
  await mesh.start('mine', { peers: ['ws://nowhere:1'] })
  mesh.crash('mine')
  mesh.cut('lobby', 'mine')
  const { node } = await mesh.startServer('mine', GAME)
  t.notOk(isNodeStarting(node), 'the wait has ended')
  const shop = node.storage('shop')
  const reads: Record<string, () => unknown> = {
    quantity: () => shop.quantity('sword'),
    attainable: () => shop.attainable('sword'),
    counter: () => shop.counter('sword'),
    items: () => shop.items(),
    totals: () => shop.totals(),
    read: () => shop.read('sword', { level: 'LOCAL' }),
    readItems: () => shop.readItems({ level: 'LOCAL' }),
    list: () => shop.list(),
    drain: () => shop.drain(),
    withdraw: () => shop.withdraw('sword', 1),
    storageIds: () => node.storageIds(),
    holders: () => node.holders('*'),
    getState: () => node.provider.getState('motd'),
    incrementCounter: () => node.provider.incrementCounter('visits', 1, { level: 'EVENTUAL' }),
    'anchors.list': () => node.anchors.list(),
    'anchors.at': () => node.anchors.at(new WorldPosition(PLACE.world, PLACE.position)),
    'containerTransfers.at': () => node.containerTransfers.at(PLACE),
    'storages.get': () => node.storages.get('shop'),
    'renames.create': () => node.renames.create('blade', 'sword'),
    storages_page: () => browseHandlers(node).storages_page({ limit: 10 } as never),
    storage_lookup: () => browseHandlers(node).storage_lookup({ storage: 'shop' }),
    'renames.list': () => node.renames.list(),
    'renames.isStored': () => node.renames.isStored('sword'),
    'renames.mergesUpperCase': () => node.renames.mergesUpperCase,
  }
  for (const [name, read] of Object.entries(reads))
    await t.rejects(mesh.passUntil((async () => read())()), NOT_LOADED, name)
  shop.deposit('sword', 1)
  const firstPage = shop.watch().next()
  await mesh.pass(1_000)
  mesh.heal()
  t.match(await mesh.passUntil(firstPage), { value: { entries: [{ quantity: 11n }] } }, 'a window waits')
  t.equal(shop.quantity('sword'), 11n)
})

for (const role of ['voter', 'member'] as const)
  t.test(`new ${role}s that reach only each other do not take themselves for the mesh`, async (t) => {
    await using mesh = new TestMesh()
    const lobby = await withShop(mesh)
    const peers = [lobby.address, 'ws://mine:7000', 'ws://arena:7000']
    const nodes: MeshNode[] = []
    mesh.crash('lobby')
    for (const host of ['mine', 'arena'])
      nodes.push(await mesh.start(host, { role, peers, listen: { host, port: 7000 } }))
    await mesh.pass(180_000)
    const swordsOn = (node: MeshNode) => node.storage('shop').quantity('sword')
    for (const node of nodes) t.throws(() => swordsOn(node), NOT_LOADED)
    await mesh.startServer('lobby', GAME)
    await mesh.passUntil(Promise.all(nodes.map(({ ready }) => ready)))
    t.same(nodes.map(swordsOn), [10n, 10n])
  })

t.test('new servers do not begin a mesh when the only one that knows of its holder stops', async (t) => {
  await using mesh = new TestMesh()
  const lobby = await withShop(mesh)
  mesh.crash('lobby')
  const { logger, warnings } = warningsOf()
  const gate = await mesh.start('gate', { peers: [lobby.address], logger })
  const nodes = [await mesh.start('mine', { peers: [gate.address] }), await mesh.start('arena')]
  await mesh.pass(60_000)
  t.ok(warnings.some((line) => line.includes(`until it has heard from ${lobby.address}`)))
  mesh.crash('gate')
  await mesh.pass(120_000)
  for (const node of nodes) t.throws(() => node.storageIds(), NOT_LOADED)
})

t.test(
  'a founder does not begin a mesh while a new peer awaits a server that may have the data',
  async (t) => {
    await using mesh = new TestMesh()
    const lobby = await withShop(mesh)
    mesh.crash('lobby')
    const gate = await mesh.start('gate', { peers: [lobby.address] })
    const { logger, warnings } = warningsOf()
    const founder = await mesh.start('mine', { peers: [gate.address], found: true, logger })
    await mesh.pass(60_000)
    for (const node of [gate, founder]) t.throws(() => node.storageIds(), NOT_LOADED)
    t.ok(warnings.some((line) => line.includes('until it has heard from the peers of gate')))
  },
)

t.test('a new mesh that is too large for admissions loads without a founder', async (t) => {
  await using mesh = new TestMesh()
  const peers = ['ws://first:7000', 'ws://last:7000']
  const nodes = []
  for (const host of ['first', ...Array.from({ length: 33 }, (_, number) => `zone-${number}`), 'last'])
    nodes.push(await mesh.start(host, { listen: { host, port: 7000 }, peers, found: false }))
  await mesh.passUntil(Promise.all(nodes.map(({ ready }) => ready)), { timeoutMs: 60_000 })
  t.same(nodes[0]!.storageIds(), [])

  const late = await mesh.start('late')
  const core = coreOf(late)
  const early = new Set<string>()
  const counted = new Set<string>()
  for (; core.startupCheck.stage !== 'loaded'; await mesh.pass(1)) {
    early.add(core.presence.admission)
    const { view } = coreOf(nodes[0]!)
    counted.add(view.admissionInQuorums('late'))
  }
  t.same([...counted], ['admitted'], 'it counts for QUORUM from its first contact')
  t.same([...early], ['loading'], 'the next start goes by this to tell whether the server has ever loaded')
})

t.test('a server with its own copy starts and plays in a split', async (t) => {
  await using mesh = new TestMesh()
  await withShop(mesh)
  await mesh.startServer('mine', GAME)
  await mesh.pass(5_000)
  mesh.crash('mine')
  mesh.cut('lobby', 'mine')
  const mine = await mesh.startServer('mine', GAME)
  t.equal(mine.node.status().standing, 'alone')
  const { session } = await mesh.passUntil(mine.logIn('steve'))
  t.equal(session.storage('shop').quantity('sword'), 10n)
})

t.test('servers that stock a shop at the same moment do so once under a lock', async (t) => {
  await using mesh = new TestMesh()
  const nodes: MeshNode[] = []
  for (const id of ['lobby', 'mine', 'arena']) nodes.push((await mesh.startServer(id, GAME)).node)
  const stock = (node: MeshNode) =>
    node.locks.executeAtomic('stock', () => {
      if (node.storage('shop').quantity('sword') === 0n) node.storage('shop').deposit('sword', 10)
    })
  await mesh.passUntil(Promise.all(nodes.map(stock)))
  await mesh.pass(5_000)
  t.same(
    nodes.map((node) => node.storage('shop').quantity('sword')),
    [10n, 10n, 10n],
  )
})

/** Providers that meet in one backend, in virtual time. */
function providersOnBackend() {
  const time = new TestTime(1, false)
  const conditions = new NetworkConditions(DEFAULT_PROFILE, time.kernel.random.fork('network'))
  const network = new VirtualNetwork(time.kernel, conditions, () => undefined)
  const backend = new FaultyBackend(new MemoryBackend())
  let servers = 0
  const until = <Value>(promise: Promise<Value>) => time.passUntil(promise, 120_000)
  async function connect(serverId: string, options: SyncNodeOptions = {}) {
    const hardware = { server: servers++, disk: DEFAULT_DISK_PROFILE, clockRate: 1, wallOffsetMs: 0 }
    const { environment } = new Machine(time.kernel, network, hardware).start()
    const localServer = { clusterId: 'test', serverId, hostname: '', port: 0 }
    const node = { secret: new Uint8Array(32), backend, environment, ...options }
    const provider = createSyncProvider({ clusterId: 'test', localServer, backendType: 'DATABASE', node })
    await until(provider.connect(localServer))
    return provider
  }
  return { backend, connect, time, until }
}

t.test('connect has what the backend holds, and without a disk it needs that backend', async (t) => {
  const { backend, connect, until } = providersOnBackend()
  const first = await connect('first')
  await until(first.setState('motd', MOTD))
  await until(first.disconnect())
  const second = await connect('second')
  t.same(await until(second.getState('motd')), MOTD)
  await until(second.disconnect())

  backend.isAway = true
  await t.rejects(connect('third'), UNREACHABLE)
  const withDisk = await connect('fourth', { dataDir: '/data' })
  await t.rejects(until(withDisk.getState('motd')), NOT_LOADED)
  await until(withDisk.setState('rank', MOTD))
  await t.resolves(until(withDisk.disconnect()), 'its disk keeps the write')
})

t.test('a named subscriber without a disk goes on where it was at each reconnection', async (t) => {
  const { connect, time, until } = providersOnBackend()
  const [hub, shop] = [await connect('hub'), await connect('shop')]
  const vote = (entityId: string) =>
    until(hub.publish({ type: 'custom:vote', entityType: 'player', entityId }))
  const paid: string[] = []
  shop.subscribe({
    name: 'rewards',
    types: ['custom:vote'],
    onEvent: ({ entityId }) => void paid.push(entityId),
  })
  await vote('steve')
  await time.pass(5_000)
  for (const player of ['alex', 'kai']) {
    await until(shop.disconnect())
    await vote(player)
    await until(shop.connect({ clusterId: 'test', serverId: 'shop', hostname: '', port: 0 }))
    await time.pass(5_000)
  }
  t.same(paid, ['steve', 'alex', 'kai'])
})

t.test('a new host loads a world from the backend while its other host is stopped', async (t) => {
  const { connect, time, until } = providersOnBackend()
  const host = { dataDir: '/data', worlds: ['nether'] }
  const first = await connect('first', host)
  first.node.storage('shop', { world: 'nether' }).deposit('sword', 10)
  await time.pass(5_000)
  await until(first.disconnect())
  const { node } = await connect('second', host)
  t.equal(node.storage('shop', { world: 'nether' }).quantity('sword'), 10n)
})

t.test('disconnect fails only if it drops writes that the program has meant to keep', async (t) => {
  const { backend, connect, time, until } = providersOnBackend()
  const [writer, idle] = [await connect('writer'), await connect('idle')]
  const forgetful = await connect('forgetful', { durability: 'memory' })
  await until(idle.setState('stored', MOTD))
  await time.pass(5_000)
  backend.isAway = true
  for (const provider of [writer, forgetful]) await until(provider.setState('dropped', MOTD))
  const { node } = writer
  await t.rejects(until(writer.disconnect()), UNREACHABLE)
  t.same([writer.connected, node.status().standing], [false, 'left'], 'it has stopped all the same')
  await t.resolves(until(writer.disconnect()))
  await t.resolves(until(idle.disconnect()))
  await t.resolves(until(forgetful.disconnect()))
})
