import t, { type Test } from 'tap'
import type { MeshNode } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import type { TestNodeOptions } from '../../../src/testing.js'
import { findingsOf } from '../../findings.js'
import { until } from '../../until.js'
import { virtualMesh } from '../virtual-mesh.js'

/** Equal servers with one-letter names, each of which has deposited 16 diamonds. */
async function servers(t: Test, names = 'abc', options: TestNodeOptions = {}) {
  const mesh = virtualMesh(t)
  const peers = [...names].map((name) => `ws://${name}:7000`)
  const nodes: Record<string, MeshNode> = {}
  let volumes = 0
  const start = async (name: string, more: TestNodeOptions = {}) => {
    const place = { listen: { host: name, port: 7000 }, peers, found: name === 'a' && volumes === 0 }
    nodes[name] = await mesh.start(name, { ...place, ...options, ...more })
    return nodes[name]
  }
  for (const name of names) await start(name)
  await mesh.pass(7_000)
  for (const name of names) nodes[name]!.storage('vault').deposit('diamond', 16)
  await mesh.pass(2_000)
  const take = async (name: string, wanted = 999, world?: string) => {
    const storage = nodes[name]!.storage('vault', world === undefined ? {} : { world })
    return Number((await mesh.passUntil(storage.take('diamond', wanted))).amount)
  }
  return {
    mesh,
    nodes,
    start,
    take,
    startEmpty: (name: string, more = {}) => start(name, { dataDir: `/volume-${++volumes}`, ...more }),
    untilReplaced: async (name: string) => {
      const sinceMs = mesh.nowMs
      const isDone = () =>
        nodes[name]!.status().standing === 'ready' && nodes[name]!.status().retiring.length === 0
      while (!isDone() && mesh.nowMs - sinceMs < 60_000) await mesh.pass(1_000)
      t.equal(nodes[name]!.status().standing, 'ready', `${name} is ready within a minute`)
      await mesh.pass(3_000)
    },
    /** Asserts that the server stays refused, and returns what `doctor` on `a` advises. */
    adviceOn: async (name: string) => {
      await mesh.pass(25_000)
      t.equal(nodes[name]!.status().standing, 'refused')
      return findingsOf(nodes.a!, 'links').find(({ message }) => message.includes(`'${name}'`))?.remedy
    },
  }
}

t.test('each server in turn returns empty, and replaces its former self', async (t) => {
  const { mesh, nodes, startEmpty, take, untilReplaced } = await servers(t)
  for (const name of 'abc') {
    if (name === 'b') await mesh.passUntil(nodes.b!.stop())
    else mesh.crash(name)
    await startEmpty(name)
    await untilReplaced(name)
    await mesh.pass(2_000)
    await until(() => nodes[name]!.raft.view()?.peers.filter(({ voter }) => voter).length, { is: 3, mesh })
  }
  t.equal(await take('c'), 48)
  t.equal(await take('a'), 0)
})

t.test('a server that has played unheard is not retired, and its volume brings its takes back', async (t) => {
  const { adviceOn, mesh, nodes, start, startEmpty, take } = await servers(t)
  await mesh.passUntil(nodes.c!.storage('vault').preload())
  for (const other of 'ab') mesh.cut('c', other)
  await mesh.pass(4_000)
  const taken = await take('c', 10)
  mesh.crash('c')
  mesh.heal()
  const empty = await startEmpty('c')
  t.match(await adviceOn('c'), /did not hear the former process.*`silo-mesh members retire c`/)
  t.match(findingsOf(empty, 'identity')[0]!.remedy, '`silo-mesh members retire c`')
  t.throws(() => coreOf(empty).readiness.requireAccepted(), { message: /`silo-mesh members retire c`/ })

  mesh.crash('c')
  await start('c')
  await mesh.pass(15_000)
  t.strictSame([taken, await take('a')], [10, 38])
})

t.test('a process that came and went out of sight voids the evidence', async (t) => {
  const { adviceOn, mesh, start, startEmpty } = await servers(t)
  mesh.crash('c')
  await mesh.pass(1_000)
  for (const other of 'ab') mesh.cut('c', other)
  await start('c')
  await mesh.pass(10_000)
  mesh.crash('c')
  mesh.heal()
  await startEmpty('c')
  t.match(await adviceOn('c'), 'has not been in sight')
})

t.test('another machine at the same address needs the declaration', async (t) => {
  const { adviceOn, mesh, startEmpty, take, untilReplaced } = await servers(t)
  mesh.crash('c')
  mesh.ports = { machineName: 'another' }
  await startEmpty('c')
  t.match(await adviceOn('c'), 'another machine')
  mesh.crash('c')
  await startEmpty('c', { onlyProcess: true })
  await untilReplaced('c')
  t.equal(await take('c'), 48)
})

t.test('the declaration does not stand in for hearing the end', async (t) => {
  const { adviceOn, mesh, startEmpty } = await servers(t)
  mesh.crash('c', { losePower: true })
  await mesh.pass(5_000)
  await startEmpty('c', { onlyProcess: true })
  t.match(await adviceOn('c'), 'did not hear the former process')
})

t.test('two missing disks are left to the operator', async (t) => {
  const { adviceOn, mesh, startEmpty } = await servers(t, 'abcde')
  for (const name of 'de') mesh.crash(name)
  await startEmpty('e')
  t.match(await adviceOn('e'), 'the disk of d may be missing too')
})

t.test('the only host of a world is left to the operator', async (t) => {
  const { adviceOn, mesh, nodes, startEmpty } = await servers(t)
  await mesh.passUntil(nodes.c!.worlds.add('nether'))
  await mesh.pass(1_000)
  mesh.crash('c')
  await startEmpty('c')
  t.match(await adviceOn('c'), 'this server does not host nether')
})

t.test('a host that was off has not heard the last writes in a world', async (t) => {
  const { adviceOn, mesh, nodes, start, startEmpty } = await servers(t)
  for (const name of 'bc') await mesh.passUntil(nodes[name]!.worlds.add('nether'))
  await mesh.passUntil(nodes.b!.stop())
  await mesh.passUntil(nodes.c!.storage('vault', { world: 'nether' }).deposit('diamond', 64).durable)
  mesh.crash('c')
  await startEmpty('c')
  await start('b')
  t.match(await adviceOn('c'), 'this server does not host nether')
})

t.test('a namesake that has gone does not cost the original its name', async (t) => {
  const { mesh, nodes, start } = await servers(t)
  const { replica } = nodes.c!.status()
  for (const name of 'ab')
    coreOf(nodes[name]!).links.successors.seen('c', ['machine:machine-2'], new Uint8Array(32))
  await mesh.passUntil(nodes.c!.stop())
  await mesh.pass(8_000)
  await mesh.passUntil((await start('c')).ready)
  t.equal(nodes.c!.status().replica, replica)
})

t.test('a server that is back on its disk is not retired for a successor of a moment', async (t) => {
  const { mesh, nodes, start, startEmpty } = await servers(t)
  mesh.crash('c')
  await startEmpty('c')
  await mesh.pass(1_500)
  mesh.crash('c')
  for (const other of 'ab') mesh.cut('c', other)
  ;(await start('c')).storage('vault').deposit('gold', 100)
  await mesh.pass(15_000)
  mesh.heal()
  await mesh.pass(20_000)
  t.equal(nodes.a!.storage('vault').quantity('gold'), 100n)
})

t.test('the declaration does not cover a successor that comes late', async (t) => {
  const { adviceOn, mesh, startEmpty } = await servers(t)
  mesh.crash('c')
  await mesh.pass(61_000)
  await startEmpty('c', { onlyProcess: true })
  t.match(await adviceOn('c'), 'has come so late')
})

t.test('a restored directory needs no answer, however often it starts without its peers', async (t) => {
  const { mesh, nodes, start } = await servers(t)
  for (const name of 'abc') mesh.crash(name)
  const disk = mesh.diskOf('c')
  Object.assign(disk, { place: { ...disk.place, node: '2' } })
  await t.rejects(start('c'), { code: 'CONFIG_INVALID', message: /moved, copied or restored/ })
  disk.restore(new Map([...disk.image(), ['/data/restored', new Uint8Array()]]))
  await mesh.passUntil((await start('c')).stop())
  await start('c')
  for (const name of 'ab') await start(name)
  await mesh.pass(15_000)
  t.strictSame([nodes.c!.status().standing, disk.image().has('/data/restored')], ['ready', false])
})

t.test('the only voter is retired after a recovery of the group, as doctor advises', async (t) => {
  const { mesh, nodes, start, startEmpty, take, untilReplaced } = await servers(t, 'ab')
  mesh.crash('a')
  await startEmpty('a')
  await mesh.pass(20_000)
  t.match(findingsOf(nodes.b!, 'links')[0]!.remedy, /`silo-mesh raft recover.*`silo-mesh members retire a`/)
  await mesh.passUntil(nodes.b!.stop())
  const recovered = await start('b', { recoverRaft: 'accept-data-loss' })
  await mesh.pass(15_000)
  t.throws(() => recovered.members.releaseName('a'), { code: 'CONFLICT' })
  await mesh.passUntil(recovered.members.retire(['a']))
  await untilReplaced('a')
  t.equal(await take('a'), 32)
})

for (const found of [true, false])
  t.test(`without a ${found ? 'majority' : 'group'}, a released name brings the items back`, async (t) => {
    const { mesh, nodes, startEmpty, take, untilReplaced } = await servers(t, 'ab', found ? {} : { found })
    mesh.crash('a')
    await startEmpty('a')
    await mesh.pass(10_000)
    if (!found) t.match(findingsOf(nodes.b!, 'links')[0]!.remedy, '`silo-mesh release a`')
    nodes.b!.members.releaseName('a')
    await untilReplaced('a')
    t.equal(await take('b'), 32)
  })

t.test(
  'where a retirement is possible, only a server that still has its directory is released',
  async (t) => {
    const { adviceOn, mesh, nodes, start, take, untilReplaced } = await servers(t)
    const { replica } = nodes.c!.status()
    mesh.crash('c')
    await mesh.pass(10_000)
    t.throws(() => nodes.a!.members.releaseName('c'), { code: 'CONFLICT', message: /members retire c/ })
    const disk = mesh.diskOf('c')
    disk.restore(new Map([...disk.image()].filter(([path]) => !path.endsWith('server.key'))))
    await start('c')
    t.match(await adviceOn('c'), '`silo-mesh release c`')
    nodes.a!.members.releaseName('c')
    await untilReplaced('c')
    t.strictSame([nodes.c!.status().replica, await take('a')], [replica, 48])
  },
)

t.test('an empty server without peers is not taken for one that has lost only its key', async (t) => {
  const { mesh, nodes, startEmpty } = await servers(t)
  mesh.crash('c')
  await startEmpty('c', { peers: [] })
  await mesh.pass(20_000)
  t.match(findingsOf(nodes.a!, 'links')[0]!.remedy, '`silo-mesh members retire c`')
  t.throws(() => nodes.a!.members.releaseName('c'), { code: 'CONFLICT', message: /members retire c/ })
})

t.test('a replacement that is still loading keeps its name from being retired', async (t) => {
  const { mesh, nodes, start } = await servers(t)
  mesh.crash('c')
  await mesh.pass(10_000)
  const disk = mesh.diskOf('c')
  disk.restore(new Map([...disk.image()].filter(([path]) => path.endsWith('.key'))))
  const replacement = await start('c')
  await until(() => coreOf(nodes.a!).view.isHeard('c'), { mesh, stepMs: 1 })
  t.equal(replacement.status().standing, 'loading')
  await t.rejects(nodes.a!.members.retire(['c']), { message: /still running/ })
})

for (const onlyProcess of [false, true])
  t.test(`a server that plays on is not retired for a namesake, onlyProcess: ${onlyProcess}`, async (t) => {
    const { mesh, nodes, take } = await servers(t)
    await mesh.passUntil(nodes.c!.storage('vault').preload())
    for (const other of 'ab') mesh.cut('c', other)
    // The namesake claims the machine of the original, and keeps asking for as long as that one is cut off.
    const features = [...coreOf(nodes.a!).links.links.get('c')!.remote.features]
    if (onlyProcess) features.push('only-process')
    for (let looks = 0; looks < 18; looks++) {
      await mesh.pass(5_000)
      for (const name of 'ab') coreOf(nodes[name]!).links.successors.seen('c', features, new Uint8Array(32))
    }
    t.match(coreOf(nodes.a!).replacements.obstacles().get('c'), 'did not hear the former process')
    t.equal((await take('c')) + (await take('a')), 48)
  })

for (const keepsKey of [false, true])
  t.test(`a replacement ${keepsKey ? 'with' : 'without'} the key hosts the added worlds`, async (t) => {
    const { mesh, nodes, start, take, untilReplaced } = await servers(t, 'abc', { formerGraceMs: 1_000 })
    for (const name of 'ac') await mesh.passUntil(nodes[name]!.worlds.add('nether'))
    nodes.c!.storage('vault', { world: 'nether' }).deposit('diamond', 64)
    await mesh.pass(1_000)
    mesh.crash('c')
    const disk = mesh.diskOf('c')
    disk.restore(new Map([...disk.image()].filter(([path]) => keepsKey && path.endsWith('.key'))))
    await start('c')
    await untilReplaced('c')
    await mesh.pass(10_000)
    t.strictSame(nodes.c!.worlds.list(), ['nether'])
    t.equal(await take('a', 999, 'nether'), 64)
  })

t.test('a volume that returns after the retirement is refused, and keeps its journal', async (t) => {
  const { adviceOn, mesh, nodes, start, startEmpty, take, untilReplaced } = await servers(t)
  mesh.crash('c')
  const journal = [...mesh.diskOf('c').image()].filter(([path]) => path.startsWith('/data/journal-'))
  await startEmpty('c')
  await untilReplaced('c')
  await mesh.passUntil(nodes.c!.stop())
  const returned = await start('c')
  await t.rejects(mesh.passUntil(returned.ready), { code: 'SERVER_RETIRED' })
  const [path, bytes] = journal.at(-1)!
  t.ok(mesh.diskOf('c').image().get(path)!.length >= bytes.length)
  await mesh.passUntil(returned.stop())
  await start('c')
  t.match(await adviceOn('c'), 'was retired before', 'it does not displace its replacement either')
  mesh.crash('c')
  await start('c', { dataDir: '/volume-1' })
  await mesh.pass(10_000)
  t.equal(await take('a'), 48)
})
