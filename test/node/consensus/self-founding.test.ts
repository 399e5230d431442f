import t, { type Test } from 'tap'
import { writeTextFile } from '../../../src/base/util/text-file.js'
import { MemoryBackend, type MeshNode } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { RESTORED_ALONE_NAME } from '../../../src/node/lifecycle/restored-directory.js'
import type { TestMesh, TestNodeOptions } from '../../../src/testing.js'
import { findingsOf } from '../../findings.js'
import { until } from '../../until.js'
import { VirtualServers } from '../provider/virtual-servers.js'
import { virtualMesh } from '../virtual-mesh.js'

const at = (x: number) => ({ storage: 'vault', world: 'overworld', position: { x, y: 64, z: 0 } })
const groupOf = (node: MeshNode) => node.raft.view()?.groupId ?? ''

/** Servers with one-letter names and no `found`. `peers` has a letter for each address. */
function network(t: Test, shared: TestNodeOptions = {}) {
  const mesh = virtualMesh(t)
  const nodes = new Map<string, MeshNode>()
  async function start(name: string, peers: string, more: TestNodeOptions = {}) {
    const addresses = [...peers].map((peer) => `ws://${peer}:7000`)
    const options = { listen: { host: name, port: 7000 }, peers: addresses, found: undefined }
    nodes.set(name, await mesh.start(name, { ...options, ...shared, ...more } as TestNodeOptions))
    return nodes.get(name)!
  }
  const groups = (names = [...nodes.keys()].join('')) => [
    ...new Set([...names].map((name) => groupOf(nodes.get(name)!))),
  ]
  async function oneGroup(names?: string) {
    await until(() => groups(names).length === 1 && groups(names)[0] !== '', { mesh, timeoutMs: 60_000 })
    return groups(names)[0]
  }
  const cut = (ones: string, others: string) => {
    for (const one of ones) for (const other of others) mesh.cut(one, other)
  }
  return { mesh, nodes, start, groups, oneGroup, cut }
}

for (const [title, lists] of Object.entries({
  'share a list': { c: 'abc', b: 'abc', a: 'abc' },
  'list only the others': { a: 'bc', b: 'ac', c: 'ab' },
  'are two, and list each other': { a: 'b', b: 'a' },
  'share a list that lacks the first name': { a: 'bc', b: 'bc', c: 'bc' },
}))
  t.test(`servers that ${title} found one group`, async (t) => {
    const { mesh, nodes, oneGroup, start } = network(t)
    for (const [name, peers] of Object.entries(lists)) await start(name, peers)
    await mesh.passUntil(nodes.get('b')!.anchors.create(at(1)))
    await oneGroup()
    for (const node of nodes.values()) t.same(await mesh.passUntil(node.raft.endedGroups()), [])
  })

t.test('servers without a disk found one too', async (t) => {
  const { oneGroup, start } = network(t, { dataDir: undefined, durability: 'memory' } as never)
  for (const name of 'abc') await start(name, 'abc')
  t.ok(await oneGroup())
})

t.test('a mesh that forms tiers before its last listed server starts still gets a group', async (t) => {
  const { mesh, oneGroup, start } = network(t, { tiersAbove: 4 })
  for (const name of 'abcdefg') await start(name, 'efgh')
  await mesh.pass(15_000)
  await start('h', 'efgh')
  t.ok(await oneGroup())
})

t.test('the founder is a server that may vote', async (t) => {
  const { nodes, oneGroup, start } = network(t)
  await start('a', 'ab', { kind: 'game' })
  await start('b', 'ab', { kind: 'keeper' })
  await oneGroup()
  t.match(nodes.get('b')!.raft.view(), { role: 'leader' })
})

t.test('halves that start apart found nothing until they meet, and name what they wait for', async (t) => {
  const { cut, groups, mesh, nodes, oneGroup, start } = network(t)
  for (const name of 'abcd') await start(name, 'abcd')
  cut('ab', 'cd')
  await mesh.pass(45_000)
  t.same(groups(), [''])
  await t.rejects(mesh.passUntil(nodes.get('b')!.anchors.create(at(1))), {
    code: 'NO_QUORUM',
    message: /ws:\/\/c:7000, ws:\/\/d:7000 must first confirm that none exists\. Start those servers/,
  })
  mesh.heal()
  t.ok(await oneGroup())
})

t.test('two lists with a common server give one group, although their founders never meet', async (t) => {
  const { cut, groups, mesh, nodes, start } = network(t)
  await start('a', 'ac')
  await start('b', 'bc')
  cut('a', 'b')
  await start('c', 'abc')
  await mesh.pass(30_000)
  t.equal(groups().filter((group) => group !== '').length, 1)
  for (const node of nodes.values()) t.same(await mesh.passUntil(node.raft.endedGroups()), [])
})

t.test(
  'a wiped founder founds nothing while its peers are off, although a new server dials it',
  async (t) => {
    const { groups, mesh, nodes, oneGroup, start } = network(t)
    const withKey = { keyFile: '/data/server.key' }
    for (const name of 'abc') await start(name, 'abc', withKey)
    const group = await oneGroup()
    await mesh.pass(5_000)
    await mesh.passUntil(Promise.all([...nodes.values()].map((node) => node.stop())))
    await start('a', 'abc', { ...withKey, dataDir: '/empty' })
    await start('d', 'a')
    await mesh.pass(30_000)
    t.same(groups('ad'), [''])
    for (const name of 'bc') await start(name, 'abc', withKey)
    t.equal(await oneGroup(), group)
  },
)

t.test(
  'a sole listed server founds nothing, and the first call and the doctor say what to set',
  async (t) => {
    const { groups, mesh, nodes, start } = network(t)
    for (const name of 'ab') await start(name, 'a')
    await mesh.pass(20_000)
    t.same(groups(), [''])
    const remedy = /Give all servers the same `peers` .* set `found: true`/
    for (const node of nodes.values()) {
      await t.rejects(mesh.passUntil(node.anchors.create(at(1))), { code: 'NO_QUORUM', message: remedy })
      t.match(findingsOf(node, 'strong_group'), [{ message: /^no Raft group is founded yet/, remedy }])
    }
  },
)

t.test('new servers found nothing beside one that was restored without its mesh', async (t) => {
  const { groups, mesh, nodes, start } = network(t)
  const { disk } = coreOf(await start('c', 'abc')).environment
  await mesh.passUntil(writeTextFile(disk, { directory: '/data', name: RESTORED_ALONE_NAME }, ''))
  await mesh.passUntil(nodes.get('c')!.stop())
  for (const name of 'abc') await start(name, 'abc')
  await mesh.pass(20_000)
  t.same(groups(), [''])
  t.match(nodes.get('a')!.status().strongProblem, /needs c, and a server takes no part if it is restored/)
})

t.test('strong keys in a backend stay there, although the servers share their peers', async (t) => {
  const { mesh, nodes, start } = network(t, { backend: new MemoryBackend(), strongKeys: 'backend' })
  for (const name of 'ab') await start(name, 'ab')
  await mesh.pass(20_000)
  await mesh.passUntil(nodes.get('a')!.anchors.create(at(1)))
  for (const node of nodes.values())
    t.same([node.raft.view(), node.status().strongProblem], [undefined, undefined])
})

/** Two meshes with the same name and secret, which a further server then joins. */
async function meet(
  t: Test,
  use: (node: MeshNode, mesh: TestMesh) => Promise<unknown>,
  useOther?: typeof use,
) {
  const { mesh, nodes, oneGroup, start } = network(t)
  for (const name of 'ab') await start(name, 'ab')
  for (const name of 'wxyz') await start(name, 'wxyz')
  const [small, large] = [await oneGroup('ab'), await oneGroup('wxyz')]
  await mesh.passUntil(Promise.all([use(nodes.get('a')!, mesh), useOther?.(nodes.get('w')!, mesh)]))
  await mesh.pass(2_000)
  await start('m', 'aw')
  const survivor = await oneGroup()
  return survivor === small ? 'small' : survivor === large ? 'large' : 'neither'
}

t.test('a group that is in use outlives a larger one that is not', async (t) => {
  const placeAnchor = (node: MeshNode) => node.anchors.create(at(1))
  const placeAndBreak = async (node: MeshNode) => node.anchors.delete((await placeAnchor(node)).id)
  async function retireOne(node: MeshNode, mesh: TestMesh) {
    await (await mesh.start('lost', { peers: [node.address], kind: 'game' })).ready
    await mesh.sleep('a', 3_000)
    mesh.crash('lost')
    await mesh.sleep('a', 10_000)
    await node.members.retire(['lost'])
  }
  t.equal(await meet(t, placeAnchor), 'small')
  t.equal(await meet(t, (node) => node.storages.create({ id: 'vault' })), 'small')
  t.equal(await meet(t, retireOne), 'small')
  t.equal(await meet(t, placeAnchor, placeAndBreak), 'small')
  t.equal(await meet(t, placeAnchor, placeAnchor), 'large')
  t.equal(await meet(t, (node) => node.provider.incrementCounter('visits', 1)), 'large')
})

t.test('providers that share their peers need no founder either', async (t) => {
  const servers = new VirtualServers(t)
  const node = { peers: ['ws://a:7000', 'ws://b:7000'], found: undefined } as never
  const [a, b] = await Promise.all([servers.start('a', { node }), servers.start('b', { node })])
  t.equal(await servers.until(a.incrementCounter('sales', 1)), 1n)
  t.equal(await servers.until(b.incrementCounter('sales', 1)), 2n)
})
