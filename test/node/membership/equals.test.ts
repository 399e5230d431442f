import t, { type Test } from 'tap'
import type { MeshNode } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { CellKind } from '../../../src/state/model/cell.js'
import type { TestMesh, TestNodeOptions } from '../../../src/testing.js'
import { findingsOf } from '../../findings.js'
import { until } from '../../until.js'
import { virtualMesh } from '../virtual-mesh.js'

const player = { create: () => ({ bag: {} }), inventory: (hero: { bag: Record<string, number> }) => hero.bag }
const VAULTS = Array.from({ length: 12 }, (_, at) => `vault:${at}`)

const keepersOf = (node: MeshNode) =>
  node.members
    .list()
    .flatMap(({ keeper, serverId }) => (keeper ? serverId : []))
    .sort()
    .join('')
const votersOf = (node: MeshNode) =>
  node.raft
    .view()!
    .peers.flatMap(({ serverId, voter }) => (voter ? serverId : []))
    .sort()
    .join('')

/** Game servers with one-letter names, which share a list of peers. */
async function games(t: Test, names: string, own: Record<string, TestNodeOptions> = {}) {
  const mesh = virtualMesh(t)
  const peers = [...names].map((name) => `ws://${name}:7000`)
  const nodes: Record<string, MeshNode> = {}
  async function start(name: string, more = own[name]) {
    const options = { listen: { host: name, port: 7000 }, peers, found: undefined, ...more }
    nodes[name] = (await mesh.startServer(name, { ...(options as TestNodeOptions), player })).node
  }
  for (const name of names) await start(name)
  await mesh.pass(10_000)
  return { mesh, nodes, start }
}

async function takeAll(mesh: TestMesh, node: MeshNode) {
  const takes = await mesh.passUntil(
    Promise.all(VAULTS.map((vault) => node.storage(vault).take('diamond', 999))),
  )
  return takes.reduce((sum, { amount }) => sum + Number(amount), 0)
}

async function fill(mesh: TestMesh, nodes: Record<string, MeshNode>) {
  for (const node of Object.values(nodes))
    for (const vault of VAULTS) node.storage(vault).deposit('diamond', 10)
  await mesh.pass(8_000)
}

for (const stopped of 'abc')
  t.test(`among equal servers, the stop of ${stopped} costs no item and no lock`, async (t) => {
    const { mesh, nodes } = await games(t, 'abc')
    t.same([keepersOf(nodes.a!), votersOf(nodes.a!)], ['abc', 'abc'])
    await fill(mesh, nodes)
    await mesh.passUntil(nodes[stopped]!.stop())
    const other = nodes[stopped === 'a' ? 'b' : 'a']!
    t.equal(await takeAll(mesh, other), 360)
    t.equal(await mesh.passUntil(other.locks.executeAtomic('sale', () => 'granted')), 'granted')
  })

t.test('a keeper that is about to stop still lends', async (t) => {
  const { mesh, nodes } = await games(t, 'abc')
  await fill(mesh, nodes)
  const stopping = nodes.a!.stop()
  await mesh.pass(100)
  t.equal(await takeAll(mesh, nodes.b!), 360)
  await mesh.passUntil(stopping)
})

t.test('a server that is stopped just after its restart from a crash hands over too', async (t) => {
  const { mesh, nodes, start } = await games(t, 'abc')
  await fill(mesh, nodes)
  mesh.crash('c')
  await start('c')
  t.ok(nodes.c!.status().numberingHeld)
  await mesh.passUntil(nodes.c!.stop())
  t.equal(await takeAll(mesh, nodes.a!), 360)
})

t.test('keepers that are stopped within a second keep their shares', async (t) => {
  const { mesh, nodes } = await games(t, 'abc')
  await fill(mesh, nodes)
  const held = (node: MeshNode) => {
    const { own, table } = coreOf(node).durableState.partitions.shared
    const entries = VAULTS.flatMap((vault) => [
      ...table.findNamespace(CellKind.counter, vault)!.entries.values(),
    ])
    return entries.filter((entry) => own.rights(entry) > 0).length
  }
  const before = Object.values(nodes).map(held)
  t.ok(before.every((share) => share > 0))
  const stops = []
  for (const node of Object.values(nodes)) {
    stops.push(node.stop())
    await mesh.pass(300)
  }
  t.match(await mesh.passUntil(Promise.all(stops)), Array(3).fill({ keptRights: true }))
  const after = []
  for (const name of 'abc') {
    const node = await mesh.start(name, { peers: [], found: false })
    after.push(held(node))
    mesh.crash(name)
  }
  t.same(after, before)
})

t.test('of two keepers that stop together, both hand over to the one that stays', async (t) => {
  const { mesh, nodes } = await games(t, 'abc')
  await fill(mesh, nodes)
  await mesh.passUntil(Promise.all([nodes.a!.stop(), nodes.b!.stop()]))
  t.equal(await takeAll(mesh, nodes.c!), 360)
})

t.test('beside a named keeper, game servers without a kind neither keep nor vote', async (t) => {
  const { mesh, nodes } = await games(t, 'abcde', { c: { kind: 'keeper' } })
  t.same([keepersOf(nodes.a!), votersOf(nodes.a!)], ['c', 'c'])
  for (const name of 'abd') await mesh.passUntil(nodes[name]!.stop())
  t.equal(await mesh.passUntil(nodes.e!.locks.executeAtomic('sale', () => 'granted')), 'granted')
})

t.test('beside named keepers, a named founder without a kind still keeps and votes', async (t) => {
  const { nodes } = await games(t, 'abcd', {
    b: { found: true },
    c: { kind: 'keeper' },
    d: { kind: 'keeper' },
  })
  t.same([keepersOf(nodes.a!), votersOf(nodes.a!)], ['bcd', 'bcd'])
})

t.test('beside named keepers, a bare node without a kind still votes', async (t) => {
  const mesh = virtualMesh(t)
  const a = await mesh.start('a', { keeper: true })
  await mesh.start('b', { keeper: true })
  await mesh.start('c')
  await mesh.pass(10_000)
  t.same([keepersOf(a), votersOf(a)], ['ab', 'abc'])
})

t.test('the roles go to a keeper that is named, and return when it has lost its kind', async (t) => {
  const { mesh, nodes, start } = await games(t, 'abc')
  const roles = () => [keepersOf(nodes.a!), votersOf(nodes.a!)]
  await fill(mesh, nodes)
  await start('k', { kind: 'keeper' })
  await until(roles, { is: ['k', 'k'], mesh })
  await mesh.pass(10_000)
  await mesh.passUntil(nodes.k!.stop())
  await start('k')
  await until(roles, { is: ['abck', 'abk'], mesh, timeoutMs: 30_000 })
  t.equal(await takeAll(mesh, nodes.b!), 360)
})

t.test('when two of three voters are left, one of them votes', async (t) => {
  const { mesh, nodes, start } = await games(t, 'abc')
  await mesh.passUntil(nodes.c!.stop())
  await start('c', { kind: 'game' })
  await mesh.pass(10_000)
  t.match(votersOf(nodes.c!), /^[ab]$/)
})

t.test('the group never depends on a server that is giving up its vote', async (t) => {
  const { mesh, nodes, start } = await games(t, 'abc')
  await mesh.passUntil(nodes.c!.stop())
  await start('c', { kind: 'game' })
  mesh.crash('c')
  await mesh.pass(20_000)
  t.equal(await mesh.passUntil(nodes.a!.locks.executeAtomic('sale', () => 'granted')), 'granted')
})

t.test('the only voter with a disk does not give its vote to a server without one', async (t) => {
  const mesh = virtualMesh(t)
  const first = await mesh.start('a')
  await mesh.start('m', { dataDir: undefined, durability: 'memory' } as unknown as TestNodeOptions)
  await mesh.pass(8_000)
  await mesh.passUntil(first.stop())
  const a = await mesh.start('a', { kind: 'game', found: false })
  const seen = new Set<string>()
  for (let step = 0; step < 100; step++) {
    await mesh.pass(100)
    if (a.raft.view()) seen.add(votersOf(a))
  }
  t.strictSame([...seen], ['a'])
})

t.test('when stopped servers without a kind cost the majority, the doctor names the step', async (t) => {
  const { mesh, nodes } = await games(t, 'abcde')
  for (const name of 'cde') await mesh.passUntil(nodes[name]!.stop())
  await mesh.pass(5_000)
  t.match(findingsOf(nodes.a!, 'majority'), [{ remedy: /Bring back c, d, e\..*SILO_MESH_KIND=game/ }])
})
