/** A server that is started with the settings of another mesh. */
import t, { type Test } from 'tap'
import { MemoryBackend } from '../../../src/backends/memory/memory-backend.js'
import type { MeshNode } from '../../../src/index.js'
import { TestMesh, type TestNodeOptions } from '../../../src/testing/test-mesh.js'

const LIVE = { clusterId: 'live', secret: new Uint8Array(32).fill(1) }
const STAGING = { clusterId: 'staging', secret: new Uint8Array(32).fill(2) }
const FILE = '/data/cluster-id'
const REFUSED = {
  code: 'CONFIG_INVALID',
  message: /data of the mesh live, and would carry its items into staging/,
}

const diamondsOn = (node: MeshNode) => node.storage('guild').quantity('diamond')

/** The live mesh has 5 diamonds, and staging has 1,000. Each has a lobby, and `mine` has played in the live one. */
async function networks(t: Test, common: TestNodeOptions = {}) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const first = async (name: string, network: TestNodeOptions, diamonds: number) => {
    const node = await mesh.start(name, { ...network, found: true, peers: [], ...common })
    await mesh.passUntil(node.ready)
    await mesh.passUntil(node.storage('guild').deposit('diamond', diamonds).durable)
    return { node, options: { ...network, peers: node.address ? [node.address] : [], ...common } }
  }
  const [live, staging] = [await first('lobby', LIVE, 5), await first('test', STAGING, 1_000)]
  const visit = async (name: string, options: TestNodeOptions) => {
    const node = await mesh.start(name, options)
    await mesh.pass(10_000)
    const diamonds = diamondsOn(node)
    await mesh.passUntil(node.stop())
    return diamonds
  }
  await visit('mine', live.options)
  const nameIn = (server: string) => {
    const bytes = mesh.diskOf(server).image().get(FILE)
    return bytes && Buffer.from(bytes).toString()
  }
  /** Makes the directory one of 1.0.0. */
  const forgetName = (server: string) => mesh.diskOf(server).remove(FILE)
  const counts = () => [diamondsOn(live.node), diamondsOn(staging.node)]
  return { mesh, live, staging, visit, nameIn, forgetName, counts }
}

t.test('a directory is refused under another name, and left as it is', async (t) => {
  const { counts, live, mesh, nameIn, staging, visit } = await networks(t)
  t.equal(nameIn('mine'), 'live\n')
  const before = mesh.diskOf('mine').image()
  await t.rejects(mesh.start('mine', staging.options), REFUSED)
  t.strictSame(mesh.diskOf('mine').image(), before)
  t.equal(await visit('mine', live.options), 5n)
  t.strictSame(counts(), [5n, 1_000n])
})

for (const [way, common] of Object.entries({ 'with Raft groups': {}, 'without groups': { found: false } }))
  t.test(`${way}, an older directory takes neither the name nor the items of another mesh`, async (t) => {
    const { counts, forgetName, live, mesh, nameIn, staging, visit } = await networks(t, common)
    forgetName('mine')
    const warnings: string[] = []
    const ignore = () => undefined
    const warn = (_: unknown, message?: string) => void warnings.push(message!)
    const logger = { debug: ignore, info: ignore, warn, error: ignore }
    t.equal(await visit('mine', { ...staging.options, logger }), 5n)
    t.equal(nameIn('mine'), undefined)
    t.match(
      warnings.filter((message) => message.includes('cluster-id')),
      [/has never met test of staging.*`echo staging > \/data\/cluster-id`/],
    )

    t.equal(await visit('mine', live.options), 5n)
    t.strictSame([counts(), nameIn('mine')], [[5n, 1_000n], 'live\n'])
    await t.rejects(mesh.start('mine', staging.options), REFUSED)
  })

t.test('a server of another mesh does not pass for the member of its name', async (t) => {
  const { forgetName, live, mesh, nameIn, staging, visit } = await networks(t)
  await mesh.passUntil(live.node.stop())
  const namesake = await mesh.start('lobby', { ...staging.options, dataDir: '/staging' })
  await mesh.passUntil(namesake.ready)
  forgetName('mine')
  t.equal(await visit('mine', { ...STAGING, peers: [namesake.address] }), 5n)
  t.strictSame([diamondsOn(namesake), nameIn('mine')], [1_000n, undefined])
})

t.test('an older directory without members takes its name at once', async (t) => {
  const { forgetName, mesh, nameIn, staging } = await networks(t)
  await mesh.passUntil(staging.node.stop())
  forgetName('test')
  await mesh.start('test', { ...STAGING, peers: [] })
  t.equal(nameIn('test'), 'staging\n')
})

t.test(
  'while its members are off, an older directory works with later servers, which cannot name it',
  async (t) => {
    const { forgetName, live, mesh, nameIn } = await networks(t)
    // As under 1.0.0, its last run leaves no standing report.
    await mesh.passUntil((await mesh.start('mine', live.options)).ready)
    await mesh.pass(1_000)
    mesh.crash('mine')
    const later = await mesh.start('later', live.options)
    await mesh.pass(10_000)
    await mesh.passUntil(live.node.stop())
    later.storage('guild').deposit('diamond', 2)
    forgetName('mine')
    const mine = await mesh.start('mine', { ...LIVE, peers: [later.address] })
    await mesh.pass(30_000)
    t.strictSame([diamondsOn(mine), nameIn('mine')], [7n, undefined])
  },
)

t.test('a new server relays nothing between an older directory and another mesh', async (t) => {
  const { forgetName, mesh, staging } = await networks(t)
  forgetName('mine')
  const blank = await mesh.start('blank', { ...STAGING, peers: ['ws://mine:7000'] })
  const mine = await mesh.start('mine', { ...STAGING, listen: { host: 'mine', port: 7000 }, peers: [] })
  await mesh.pass(10_000)
  await mesh.start('relay', { ...STAGING, peers: [blank.address, staging.node.address] })
  await mesh.pass(30_000)
  t.strictSame([diamondsOn(mine), diamondsOn(staging.node)], [5n, 1_000n])
})

t.test('an older directory whose members were retired admits a new server', async (t) => {
  const { forgetName, live, mesh } = await networks(t)
  await mesh.pass(10_000)
  await mesh.passUntil(live.node.members.retire(['mine']))
  await mesh.pass(10_000)
  mesh.crash('lobby')
  forgetName('lobby')
  const lobby = await mesh.start('lobby', { ...LIVE, peers: [] })
  const blank = await mesh.start('blank', { ...LIVE, peers: [lobby.address] })
  await mesh.pass(30_000)
  t.equal(diamondsOn(blank), 5n)
})

t.test('an older directory that knows only a pod takes no other name', async (t) => {
  const { forgetName, live, mesh, nameIn, staging } = await networks(t)
  await mesh.start('pod', { ...staging.options, kind: 'disposable' })
  await mesh.pass(10_000)
  mesh.crash('test')
  forgetName('test')
  await mesh.start('test', live.options)
  await mesh.pass(20_000)
  t.strictSame([diamondsOn(live.node), nameIn('test')], [5n, undefined])
})

t.test('an older directory refuses the backend of another mesh', async (t) => {
  const common = { backend: new MemoryBackend(), found: false }
  const { counts, forgetName, live, mesh, nameIn, staging, visit } = await networks(t, common)
  forgetName('mine')
  await t.rejects(mesh.start('mine', staging.options), {
    code: 'CONFIG_INVALID',
    message: /has never met the servers that have written to the backend of staging/,
  })
  t.equal(nameIn('mine'), undefined)
  t.equal(await visit('mine', live.options), 5n)
  t.strictSame([counts(), nameIn('mine')], [[5n, 1_000n], 'live\n'])
})
