import t from 'tap'
import type { MeshNode } from '../../../src/index.js'
import { TestMesh } from '../../../src/testing.js'

const GAME = {
  player: { create: () => ({ bag: {} }), inventory: (hero: { bag: Record<string, number> }) => hero.bag },
}
const HOST = { ...GAME, worlds: ['nether'] }
const NOT_LOADED = { code: 'NOT_LOADED', message: /nether/ }

const shopOf = (node: MeshNode) => node.storage('shop', { world: 'nether' })
const swordsOn = (node: MeshNode) => shopOf(node).quantity('sword')

/** Two servers without the world, and `host`, which has `swords` in it. */
async function withHost(mesh: TestMesh, swords = 10) {
  for (const id of ['lobby', 'mine']) await mesh.startServer(id, GAME)
  const host = await mesh.startServer('host', HOST)
  t.equal(swordsOn(host.node), 0n, 'the first host has nobody to wait for')
  if (swords > 0) shopOf(host.node).deposit('sword', swords)
  await mesh.pass(10_000)
  return host
}

t.test('new hosts refuse reads while the only loaded one is stopped, also after a restart', async (t) => {
  await using mesh = new TestMesh()
  await mesh.passUntil((await withHost(mesh)).stop())
  const first = await mesh.startServer('first', HOST)
  shopOf(first.node).deposit('sword', 1)
  await mesh.startServer('second', HOST)
  mesh.crash('second')
  const second = await mesh.startServer('second', HOST)
  for (const { node } of [first, second]) {
    t.throws(() => swordsOn(node), NOT_LOADED)
    t.throws(() => node.storageIds(), NOT_LOADED)
    await t.rejects(mesh.passUntil(node.holders('sword')), NOT_LOADED)
    await t.rejects(mesh.passUntil(node.renames.isStored('sword')), NOT_LOADED)
    await t.rejects(mesh.passUntil(node.renames.create('blade', 'sword')), NOT_LOADED)
    t.equal(node.storage('shop').quantity('sword'), 0n, 'the shared storages can be read')
  }
  await t.rejects(mesh.passUntil(first.node.worlds.add('nether', { timeoutMs: 5_000 })), NOT_LOADED)
  t.match(await mesh.passUntil(shopOf(first.node).take('shield', 1)), { shortfall: { loading: true } })
  await t.resolves(mesh.passUntil(first.logIn('steve')))
  await mesh.startServer('host', HOST)
  await mesh.pass(10_000)
  t.same([swordsOn(first.node), swordsOn(second.node)], [11n, 11n])
})

t.test('a restart in a split does not load a world that is new in the options', async (t) => {
  await using mesh = new TestMesh()
  await withHost(mesh)
  for (const other of ['lobby', 'host']) mesh.cut('mine', other)
  for (const _ of ['first restart', 'second restart']) {
    mesh.crash('mine')
    const { node } = await mesh.startServer('mine', HOST)
    t.throws(() => swordsOn(node), NOT_LOADED)
  }
  mesh.crash('mine')
  mesh.heal()
  t.equal(swordsOn((await mesh.startServer('mine', HOST)).node), 10n)
})

for (const swords of [0, 10])
  t.test(`a host keeps its copy with ${swords} swords through a restart in a split`, async (t) => {
    await using mesh = new TestMesh()
    await withHost(mesh, swords)
    const { node } = await mesh.startServer('second', GAME)
    await mesh.passUntil(node.worlds.add('nether'))
    t.equal(swordsOn(node), BigInt(swords))
    await mesh.pass(5_000)
    mesh.crash('second')
    for (const other of ['lobby', 'mine', 'host']) mesh.cut('second', other)
    t.equal(swordsOn((await mesh.startServer('second', HOST)).node), BigInt(swords))
  })

t.test('hosts that begin a world together load it from each other', async (t) => {
  await using mesh = new TestMesh()
  const nodes: MeshNode[] = []
  for (const id of ['lobby', 'mine', 'arena']) nodes.push((await mesh.startServer(id, GAME)).node)
  await mesh.passUntil(Promise.all(nodes.map((node) => node.worlds.add('nether'))))
  t.same(nodes.map(swordsOn), [0n, 0n, 0n])
})

t.test('a restarted host without a disk does not vouch for the world that it has lost', async (t) => {
  await using mesh = new TestMesh({ seed: 1 })
  const inMemory = { worlds: ['nether'], dataDir: undefined as never, ephemeral: true }
  await mesh.startServer('arena', GAME)
  await withHost(mesh)
  for (const id of ['first', 'second']) await mesh.start(id, inMemory)
  await mesh.pass(8_000)
  for (const id of ['host', 'first', 'second']) mesh.crash(id)
  await mesh.pass(20_000)
  const nodes: MeshNode[] = []
  for (const id of ['second', 'first']) {
    nodes.push(await mesh.start(id, inMemory))
    await mesh.pass(15_000)
  }
  for (const node of nodes) t.throws(() => swordsOn(node), NOT_LOADED)
  await mesh.startServer('host', HOST)
  await mesh.pass(15_000)
  t.same(nodes.map(swordsOn), [10n, 10n])
})

t.test('a configured world that was dropped just before a crash has to be loaded again', async (t) => {
  await using mesh = new TestMesh()
  const host = await withHost(mesh)
  const before = await mesh.startServer('second', HOST)
  await mesh.pass(10_000)
  await mesh.passUntil(before.node.worlds.drop('nether'))
  mesh.crash('second')
  await mesh.passUntil(host.stop())
  const { node } = await mesh.startServer('second', HOST)
  t.throws(() => swordsOn(node), NOT_LOADED)
  await mesh.startServer('host', HOST)
  await mesh.pass(10_000)
  t.equal(swordsOn(node), 10n)
})
