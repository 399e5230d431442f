import cluster from 'node:cluster'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { silentLogger } from '../../../src/base/model/logger.js'
import { MeshNode } from '../../../src/index.js'
import { OWNER_HAS_DISK } from '../../../src/mesh/link/admission.js'
import { coreOf } from '../../../src/node/internals.js'
import { createRealEnvironment } from '../../../src/platform/real-environment.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'
import { recommendedNetwork } from '../../saves/database.js'
import { DIAMOND, inVault } from '../../saves/player.js'
import { until } from '../../until.js'

const withoutDisk: object = { dataDir: undefined, durability: 'memory' }
const REFUSED = { code: 'LINK_REFUSED', message: /silo-mesh members retire mine/ }

/** The server `mine` starts again on another machine with an empty directory, and reaches nobody at first. */
async function withLostDirectory() {
  const world = await recommendedNetwork()
  const { mesh } = world
  await mesh.passUntil(world.mine.stop())
  await mesh.pass(1_000)
  for (const other of ['lobby', 'hub']) mesh.cut('mine', other)
  const warnings: string[] = []
  const logger = { ...silentLogger, warn: (_: unknown, message: string) => void warnings.push(message) }
  mesh.ports = { machineName: 'another' }
  const mine = await world.start('mine', { dataDir: '/empty', logger })
  return { ...world, logger, mine, warnings }
}

t.test('a server is alone, loading, ready, and in the end has left', async (t) => {
  await using world = await recommendedNetwork()
  const farm = await world.start('farm')
  const seen = new Set([farm.status().standing])
  for (let ms = 0; ms < 200; ms++) {
    await world.mesh.pass(1)
    seen.add(farm.status().standing)
  }
  await world.mesh.passUntil(farm.stop())
  t.same([...seen, farm.status().standing], ['alone', 'loading', 'ready', 'left'])
})

t.test('a refused server takes no logins and no moves, and recovers once its name is free', async (t) => {
  await using world = await withLostDirectory()
  const { lobby, login, mesh, mine } = world
  await t.rejects(login(mine, 'steve'), { code: 'NOT_RUNNING', message: /until it has met its mesh/ })
  const vault = mine.storage('vault')
  vault.deposit(DIAMOND, 10)
  mesh.heal()
  await until(() => mine.status().standing === 'refused', { mesh })
  t.equal(world.warnings.filter((text) => /had taken 10 \S*diamond in vault/.test(text)).length, 1)
  await t.rejects(login(mine, 'alex'), REFUSED)

  await mesh.passUntil(lobby.members.retire(['mine']))
  await until(() => mine.status().standing === 'ready', { mesh })
  await mesh.pass(20_000)
  t.same([(await login(mine, 'steve')).diamonds(), inVault(lobby)], [64, 10])
})

t.test('a server that is refused while it has players takes no moves, and saves a logout', async (t) => {
  await using world = await recommendedNetwork()
  const { login, mesh, start } = world
  await start('match', withoutDisk)
  await mesh.pass(5_000)
  mesh.crash('match')
  const match = await start('match', withoutDisk)
  const steve = await login(match, 'steve')
  const detail = `the name 'match' belongs to a server with another key${OWNER_HAS_DISK}`
  coreOf(match).emitter.emit('linkRefused', { peer: 'lobby', reason: 'name-in-use', detail, by: 'remote' })
  const refused = { code: 'LINK_REFUSED', message: /silo-mesh (release|members retire) match/ }
  t.throws(() => steve.vault.insert(DIAMOND, 1), refused)
  await t.rejects(steve.vault.take(DIAMOND, 1), refused)
  steve.bag.items[DIAMOND] = 50
  await mesh.passUntil(steve.session.close())
  t.equal((await login(world.lobby, 'steve')).diamonds(), 50)
})

t.test(
  'a server without a disk takes players right after a restart, before its name is free again',
  async (t) => {
    await using world = await recommendedNetwork()
    const { login, mesh, start } = world
    await start('match', withoutDisk)
    await mesh.pass(5_000)
    mesh.crash('match')
    const match = await start('match', withoutDisk)
    await until(() => match.status().nameRefused, { mesh })
    t.equal((await login(match, 'steve')).diamonds(), 64)
  },
)

t.test('a login that waits for a majority in vain rejects at its timeout', async (t) => {
  await using mesh = new TestMesh()
  const game = { player: { create: () => ({}), inventory: (bag: Record<string, number>) => bag } }
  const startWeekend = () => mesh.startServer('weekend', { ...game, kind: 'occasional' })
  await mesh.start('keeper', { kind: 'keeper' })
  const first = await startWeekend()
  await mesh.pass(5_000)
  await mesh.passUntil(first.stop())
  mesh.crash('keeper')
  await t.rejects(mesh.passUntil((await startWeekend()).logIn('steve')), {
    code: 'NO_QUORUM',
    message: /occasional server.*Start them/,
  })
})

t.test('a server without a disk is refused at once under the name of one that has a disk', async (t) => {
  await using world = await recommendedNetwork()
  const { login, mesh, start } = world
  await mesh.passUntil(world.mine.stop())
  const mine = await start('mine', withoutDisk)
  await until(() => mine.status().nameRefused, { mesh })
  await t.rejects(login(mine, 'steve'), REFUSED)
})

t.test('two servers that have lost their directories do not vouch for each other', async (t) => {
  await using world = await recommendedNetwork()
  const { hub, login, mesh, mine, start } = world
  await mesh.passUntil(Promise.all([hub.stop(), mine.stop()]))
  const both = [await start('hub', { dataDir: '/empty' }), await start('mine', { dataDir: '/empty' })]
  await mesh.pass(60_000)
  t.strictSame(
    both.map((node) => node.status().standing),
    ['refused', 'refused'],
  )
  await t.rejects(login(both[1]!, 'steve'), REFUSED)
})

t.test('a new server does not carry a refused one into the mesh', async (t) => {
  await using world = await withLostDirectory()
  const { lobby, mesh, mine, start } = world
  mesh.heal()
  await until(() => mine.status().standing === 'refused', { mesh })
  const farm = await start('farm', { peers: [mine.address, lobby.address] })
  const standings = () => [mine, farm].map((node) => node.status().standing)
  await mesh.pass(60_000)
  t.strictSame(standings(), ['refused', 'ready'])
  await mesh.passUntil(lobby.members.retire(['mine']))
  await mesh.pass(60_000)
  t.strictSame(standings(), ['ready', 'ready'])
})

t.test('a new server whose only peer is refused says why it cannot join', async (t) => {
  await using world = await withLostDirectory()
  const { logger, mesh, mine, start, warnings } = world
  mesh.heal()
  await until(() => mine.status().standing === 'refused', { mesh })
  const warn = (fields: object) => void warnings.push(JSON.stringify(fields))
  await start('farm', { peers: [mine.address], logger: { ...logger, warn } })
  await mesh.pass(1_000)
  t.match(warnings.join(), /give this server another peer/)
})

t.test('a refusal ends when the last member begins anew', async (t) => {
  await using world = await withLostDirectory()
  const { hub, lobby, mesh, mine, start } = world
  await mesh.passUntil(hub.stop())
  mesh.heal()
  await until(() => mine.status().standing === 'refused', { mesh })
  await mesh.passUntil(lobby.stop())
  await start('lobby', { dataDir: '/empty', peers: [mine.address] })
  await mesh.pass(90_000)
  t.equal(mine.status().standing, 'loading', 'the stopped hub still has the data')
})

t.test('a second process of its name does not stop a server that has no peers', async (t) => {
  const common = {
    clusterId: 'c',
    serverId: 'a',
    secret: new Uint8Array(32),
    listen: { host: '127.0.0.1', port: 0 },
  }
  const warnings: string[] = []
  const environment = { ...createRealEnvironment(), warn: (text: string) => void warnings.push(text) }
  // A new directory would give way to the running process, and stay out.
  const dataDir = t.testdir()
  await (await MeshNode.start({ ...common, dataDir })).stop()
  await using copy = await MeshNode.start({ ...common, durability: 'memory' })
  await using node = await MeshNode.start({
    ...common,
    dataDir,
    peers: [copy.address],
    environment,
  })
  let refusals = 0
  node.on('linkRefused', () => refusals++)
  await until(() => refusals >= 3)
  t.equal(node.status().standing, 'alone')
  t.equal(
    warnings.filter((text) => text.includes('name-in-use')).length,
    1,
    'it is reported once, without a logger',
  )
})

t.test('workers of node:cluster get ports of their own', async (t) => {
  cluster.setupPrimary({ exec: fileURLToPath(new URL('cluster-worker.js', import.meta.url)), execArgv: [] })
  const workers = [cluster.fork(), cluster.fork()]
  t.teardown(() => workers.map((worker) => worker.process.kill()))
  const [one, other] = await Promise.all(workers.map(async (worker) => (await once(worker, 'message'))[0]))
  t.match(one, /^ws:/)
  t.not(one, other)
})

t.test('before its first link, the short take of a new server says that it has not loaded', async (t) => {
  await using mesh = new TestMesh()
  const shortfallOf = async (node: MeshNode) =>
    (await mesh.passUntil(node.storage('vault').take('dirt', 1))).shortfall
  const founder = await mesh.start('founder', { peers: ['ws://absent:1'] })
  t.match(await shortfallOf(founder), { loading: true }, 'a founder may have lost its disk')
  const match = await mesh.start('match', { role: 'member' })
  t.equal(match.status().standing, 'alone')
  t.match(await shortfallOf(match), { loading: true, message: /has not loaded the storages/ })
  await mesh.start('absent', { listen: { host: 'absent', port: 1 } })
  await mesh.passUntil(match.ready, { timeoutMs: 120_000 })
  t.match(await shortfallOf(match), { reason: 'storage-lacks' })
})
