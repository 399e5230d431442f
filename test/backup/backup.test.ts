import { existsSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { MeshNode } from '../../src/index.js'
import { haveDiverged, restoreFeatures } from '../../src/mesh/link/restores.js'
import { flipMiddleByte } from '../../src/platform/temporary-directory.js'
import { silo, temporaryDirectory } from '../cli/harness.js'
import { contentsOf, type Served, serve, servedAlone, servedThree } from '../cli/served.js'
import { copyOfFixture, stacked } from '../durable/dormant/fixtures.js'
import { contents } from '../durable/dormant/vaults.js'
import { RAFT } from '../node/loopback-mesh.js'
import { until } from '../until.js'

const PLACE = { storage: 'vault', world: 'overworld', position: { x: 1, y: 2, z: 3 } }
const PATIENT = { timeoutMs: 60_000 }

async function fill(...servers: Served[]): Promise<void> {
  for (const { node } of servers) {
    node.storage('vault').deposit('diamond', 10)
    node.storage(`of ${node.identity.serverId}`).deposit('dirt', 7)
    await node.flush('STRONG', PATIENT)
  }
}

/** All diamonds can be withdrawn with their rights, so none are left with a server that is gone. */
const takeAll = (node: MeshNode, amount: number) =>
  until(() =>
    node
      .storage('vault')
      .withdraw('diamond', amount, { mode: 'backed' })
      .catch(() => undefined),
  )

t.test('a mesh whose directories are all destroyed comes back from one backup', async (t) => {
  const { a, b, c, mesh } = await servedThree(t)
  await fill(a, b, c)
  const anchor = await b.node.anchors.create(PLACE, PATIENT)
  const before = contentsOf(b.node)
  const backup = join(await temporaryDirectory(t), 'backup')
  t.match(await b.run(['backup', 'create', backup]), {
    exitCode: 0,
    stdout: /b of test .* 51 items in 4 storages/,
  })
  t.match(await b.run(['backup', 'create', backup]), { exitCode: 77, stderr: /not empty/ })
  t.match(await silo(['backup', 'verify', backup]), { exitCode: 0 })
  const restore = ['backup', 'restore', backup, '--whole-mesh']
  t.match(await b.run(restore), { exitCode: 77, stderr: /not empty/ })
  const elsewhere = join(mesh.directory, 'elsewhere')
  t.match(await silo([...restore, '--yes', '-d', elsewhere]), {
    exitCode: 77,
    stderr: /the mesh is not lost/,
  })

  await Promise.all([a, b, c].map(({ node }) => node.stop()))
  for (const { dataDir } of [a, b, c]) rmSync(dataDir, { recursive: true })
  t.match(await b.run(restore, { stdin: 'no\n' }), { exitCode: 77, stderr: /retired: a, c/ })
  t.notOk(existsSync(b.dataDir))
  t.match(await b.run(restore, { stdin: 'yes\n' }), { exitCode: 0, stderr: /Next/ })

  const restored = await serve(await mesh.start('b', { raft: RAFT }))
  const joined = await mesh.start('a', { raft: RAFT, peers: [restored.node.address] })
  await joined.ready
  await until(() => contentsOf(joined).length === before.length)
  t.same([contentsOf(restored.node), contentsOf(joined)], [before, before])
  t.match(await restored.node.anchors.get(anchor.id, { linearizable: true, ...PATIENT }), PLACE)
  await takeAll(joined, 30)
  await until(async () => (await restored.run(['audit'])).exitCode, { is: 0 })
})

t.test('a disposable server can be backed up, but no mesh is restored from it', async (t) => {
  const { a, mesh } = await servedThree(t)
  const match = await serve(await mesh.start('match', { disposable: true, peers: [a.node.address] }))
  await match.node.ready
  await fill(match)
  const backup = join(await temporaryDirectory(t), 'backup')
  t.match(await match.run(['backup', 'create', backup]), { exitCode: 0, stdout: /17 items/ })
  for (const flag of ['--whole-mesh', '--rehearsal'])
    t.match(await silo(['backup', 'restore', backup, flag, '-d', `${backup}-restored`]), {
      exitCode: 77,
      stderr: /^[^?]*backup of a lasting server/,
    })
  t.match(await match.run(['backup', 'create', `${backup}-2`, '--saves-command', 'true']), {
    stderr: /no mesh can be restored from it/,
  })
})

t.test('a backup holds every pack of a stack', async (t) => {
  const identity = { clusterId: 'test', serverId: 'a', secret: new Uint8Array(32), onlyCopy: true }
  const server = await serve(await MeshNode.start({ ...identity, dataDir: copyOfFixture(t, 2) }))
  const backup = join(await temporaryDirectory(t), 'backup')
  const created = await server.run(['backup', 'create', backup]).finally(() => server.node.stop())
  t.equal(created.exitCode, 0)
  t.equal(readdirSync(backup).filter((name) => name.endsWith('.pack')).length, 3)
  t.equal((await silo(['backup', 'verify', backup])).exitCode, 0)
  const restored = await MeshNode.start({ ...identity, dataDir: backup })
  await restored.stop()
  t.same(contents(restored), stacked())
})

t.test('two restores of one mesh refuse each other, unless one descends from the other', async (t) => {
  const { a, b, c, mesh } = await servedThree(t)
  await fill(a, b, c)
  const backups = await temporaryDirectory(t)
  for (const [name, server] of Object.entries({ a, b }))
    await server.run(['backup', 'create', join(backups, name)])
  await Promise.all([a, b, c].map(({ node }) => node.stop()))
  for (const [name, server] of Object.entries({ a, b })) {
    rmSync(server.dataDir, { recursive: true })
    t.match(await server.run(['backup', 'restore', join(backups, name), '--whole-mesh', '--yes']), {
      exitCode: 0,
      stderr: /give them all to this one command/,
    })
  }
  const first = await serve(await mesh.start('a', { raft: RAFT }))
  const second = await mesh.start('b', { raft: RAFT, peers: [first.node.address] })
  await until(async () => /failure.*other-restore/.test((await first.run(['doctor'])).stdout))
  t.same(
    [first.node, second].map((node) => node.storage('vault').quantity('diamond')),
    [30n, 30n],
  )

  const features = (...restores: string[]) => ['deflate', ...restoreFeatures(restores)]
  t.notOk(haveDiverged(features('c@3', 'a@2'), features('a@2')))
  t.notOk(haveDiverged(features(), features('a@2')))
  t.ok(haveDiverged(features('c@3', 'a@2'), features('b@3', 'a@2')))
})

t.test('a mesh whose servers host different worlds comes back from the backups of all', async (t) => {
  const { a, b, c, mesh } = await servedThree(t, (name) => ({ worlds: [`world-${name}`] }))
  const backups = await temporaryDirectory(t)
  for (const [name, server] of Object.entries({ a, b, c })) {
    await fill(server)
    server.node.storage('chest', { world: `world-${name}` }).deposit('stone', 4)
    t.match(await server.run(['backup', 'create', join(backups, name)]), {
      exitCode: 0,
      stderr: /only other servers host/,
    })
  }
  const before = [a, b, c].map(({ node }) => contentsOf(node))
  const ports = [a, b, c].map(({ node }) => node.identity.port)
  await Promise.all([a, b, c].map(({ node }) => node.stop()))
  const restored: Served[] = []
  for (const [index, [name, server]] of Object.entries({ a, b, c }).entries()) {
    rmSync(server.dataDir, { recursive: true })
    const whole = index === 0 ? ['--whole-mesh', '--keep', 'b', '--keep', 'c', '--yes'] : []
    t.match(await server.run(['backup', 'restore', join(backups, name), ...whole]), { exitCode: 0 })
    restored.push(
      await serve(await mesh.start(name, { raft: RAFT, listen: { host: '127.0.0.1', port: ports[index]! } })),
    )
  }
  for (const server of restored) {
    await until(() => !server.node.status().numberingHeld)
    await until(async () => (await server.run(['reclaim'])).exitCode, { is: 0 })
  }
  await until(() => restored.every(({ node }, index) => contentsOf(node).join() === before[index]!.join()))
  await restored[2]!.node.anchors.create(PLACE, PATIENT)
  await takeAll(restored[1]!.node, 30)
  await until(async () => (await restored[0]!.run(['audit'])).exitCode, { is: 0 })
})

t.test('one server comes back from a backup that was taken under load', async (t) => {
  const { a, b, c, mesh } = await servedThree(t)
  await fill(a, b, c)
  const backup = join(await temporaryDirectory(t), 'backup')
  const load = setInterval(() => c.node.storage('busy').deposit('dirt', 1), 1)
  const created = await c.run(['backup', 'create', backup]).finally(() => clearInterval(load))
  t.equal(created.exitCode, 0)
  await c.node.storage('vault').withdraw('diamond', 4, { mode: 'backed' })
  await c.node.flush('STRONG', PATIENT)
  await c.node.stop()
  rmSync(c.dataDir, { recursive: true })

  t.match(await c.run(['backup', 'restore', backup]), { exitCode: 0, stderr: /silo-mesh reclaim/ })
  const restored = await serve(await mesh.start('c', { raft: RAFT }))
  await until(() => !restored.node.status().numberingHeld)
  await until(async () => (await restored.run(['reclaim'])).exitCode, { is: 0 })
  await until(() => contentsOf(restored.node).join() === contentsOf(a.node).join())
  await takeAll(restored.node, 26)
  await until(async () => (await a.run(['audit'])).exitCode, { is: 0 })

  await flipMiddleByte(join(backup, readdirSync(backup).find((name) => name.startsWith('journal-'))!))
  rmSync(join(backup, 'server.key'))
  t.match(await silo(['backup', 'verify', backup]), {
    exitCode: 77,
    stderr: /journal-\d+\.log has changed, server\.key is missing/,
  })
})

t.test('one storage goes back after showing the difference and asking, also across a rename', async (t) => {
  const a = await servedAlone(t)
  const vault = a.node.storage('vault')
  const book = { id: 'book', components: { text: 'long'.repeat(500) } }
  for (const item of ['diamond', 'grass', book]) vault.deposit(item, 10)
  const backup = join(await temporaryDirectory(t), 'backup')
  await a.run(['backup', 'create', backup])
  await a.node.renames.create('grass', 'short_grass', PATIENT)
  await until(() => vault.quantity('short_grass'), { is: 10n })
  const before = contentsOf(a.node)
  await vault.withdraw('diamond', 9)
  await vault.withdraw(book, 10)
  vault.deposit('tnt', 2)

  const words = ['backup', 'restore-storage', backup, 'vault']
  const declined = await a.run(words)
  t.match(declined, { exitCode: 77, stdout: /diamond +│ 1 +│ 10 +│ \+9 .*tnt +│ 2 +│ 0 +│ -2 /s })
  t.notMatch(declined.stdout, /grass/)
  t.match(await a.json([...words, '--dry-run']), { applied: false, changes: { length: 3 } })
  t.equal(vault.quantity('diamond'), 1n)
  t.match(await a.run(words, { stdin: 'y\n' }), { exitCode: 0 })
  t.same(contentsOf(a.node), before)
  t.match(await a.run([...words, '--yes']), { stdout: /already holds/ })
  t.match(await a.run(['ledger']), { stdout: /withdraw .*tnt +2 +restore:.*deposit .*diamond +9 +restore:/s })
  t.match(await a.run(['backup', 'restore-storage', backup, 'valt', '--yes']), {
    exitCode: 77,
    stderr: /no storage valt/,
  })

  const stash = a.node.storage('stash')
  stash.deposit('emerald', 900)
  const emptying = ['backup', 'restore-storage', backup, 'stash']
  t.match(await a.run(emptying), { exitCode: 77, stderr: /no storage stash, so it goes back to being empty/ })
  t.match(await a.run([...emptying, '--world', 'nether', '--yes']), {
    exitCode: 77,
    stderr: /no world nether/,
  })
  t.equal(stash.quantity('emerald'), 900n)
  t.match(await a.run([...emptying, '--yes']), { exitCode: 0 })
  t.equal(stash.quantity('emerald'), 0n)
})

t.test(
  'a world that is not loaded blocks the listing of storages, but not the restore of another one',
  async (t) => {
    const { a, mesh } = await servedThree(t)
    const hosting = { worlds: ['nether'], role: 'member' as const, peers: [a.node.address] }
    const host = await mesh.start('host', hosting)
    await host.ready
    await host.storage('shop', { world: 'nether' }).deposit('sword', 10).reached('LOCAL')
    await host.flush('STRONG', PATIENT)
    await host.stop()
    const late = await serve(await mesh.start('late', hosting))
    await late.node.ready
    t.match(await late.run(['storage', 'list']), { stderr: /never loaded the world nether/ })
    const vault = late.node.storage('vault')
    vault.deposit('diamond', 10)
    const backup = join(await temporaryDirectory(t), 'backup')
    t.match(await late.run(['backup', 'create', backup]), { exitCode: 0 })
    vault.deposit('diamond', 5)
    t.match(await late.run(['backup', 'restore-storage', backup, 'vault', '--yes']), { exitCode: 0 })
    t.equal(vault.quantity('diamond'), 10n)
  },
)
