import { cpSync, existsSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { serveAdmin } from '../../src/admin.js'
import { run } from '../../src/cli/program.js'
import { MemoryBackend, PLAYER_OPTIONS, plainInventory } from '../../src/index.js'
import { createRealEnvironment } from '../../src/platform/real-environment.js'
import { silo } from '../cli/harness.js'
import { LoopbackMesh, RAFT } from '../node/loopback-mesh.js'
import { until } from '../until.js'
import { GEM, gemsOn, HOLD, smallGame } from './backup-game.js'
import { inFolder } from './backup-places.js'

const PLACE = { storage: 'vault', world: 'overworld', position: { x: 1, y: 2, z: 3 } }

/** Runs a restore, and returns copies of its data directory as a kill would have left it before each file of the backup. */
async function statesDuring(backup: string, dataDir: string, words: readonly string[]): Promise<string[]> {
  const states: string[] = []
  const environment = createRealEnvironment()
  const { disk } = environment
  const openRead = disk.openRead.bind(disk)
  disk.openRead = (path) => {
    if (path.startsWith(backup) && existsSync(dataDir)) {
      states.push(`${dataDir}-${states.length}`)
      cpSync(dataDir, states.at(-1)!, { recursive: true })
    }
    return openRead(path)
  }
  const silent = { isTTY: false, write: () => undefined }
  await run(['backup', 'restore', backup, '-d', dataDir, ...words], {
    stdout: silent,
    stderr: silent,
    stdin: (async function* () {})(),
    variables: {},
    environment,
    interruption: () => ({ signal: new AbortController().signal, release: () => undefined }),
  })
  return states
}

t.test('no server starts on a restore that has not finished', async (t) => {
  const mesh = new LoopbackMesh(t)
  const { backup, node } = await smallGame(mesh, inFolder(mesh).stores)
  await silo(['backup', 'create', backup, '-d', join(mesh.directory, 'a'), '--storages-only'])
  await node.stop()
  const message = /has not finished.* empty this directory/
  for (const [index, words] of [['--yes'], ['--whole-mesh', '--yes'], ['--rehearsal']].entries()) {
    const dataDir = join(mesh.directory, `restored-${index}`)
    const states = await statesDuring(backup, dataDir, words)
    t.ok(states.length > 1)
    for (const state of states)
      await t.rejects(mesh.start('a', { dataDir: state }), { code: 'CONFIG_INVALID', message })
    for (const command of [['up'], ['backup', 'create', `${backup}-2`]])
      t.match(await silo([...command, '-d', states.at(-1)!]), { exitCode: 78, stderr: message })
    await (await mesh.start('a', { dataDir, raft: RAFT })).stop()
  }
})

t.test('a rehearsal and a real restore each get their own next steps', async (t) => {
  const mesh = new LoopbackMesh(t)
  const live = inFolder(mesh)
  const { backup, create, node, rehearse } = await smallGame(mesh, live.stores)
  await create(['--saves', live.flag])
  const { stderr } = await rehearse(['--saves', join(mesh.directory, 'copy')])
  t.match(stderr, `from ${backup}/saves, a copy of ${live.flag}, into ${mesh.directory}/copy.`)
  t.match(stderr, /Next:\n {2}point only the rehearsal's own test server .* never a live game/)
  t.notMatch(stderr, /every game|former servers|invite/)

  const dataDir = join(mesh.directory, 'new')
  const restore = () => silo(['backup', 'restore', backup, '--whole-mesh', '--yes', '-d', dataDir])
  t.match(await restore(), { exitCode: 77, stderr: /the address of a itself/ })
  await node.stop()
  t.match(await restore(), {
    exitCode: 0,
    stderr: /Next:\n {2}stop all former servers and the supervisors .* empty their data directories/,
  })
})

t.test('only a server that is restored alone is advised to restore the whole mesh instead', async (t) => {
  const mesh = new LoopbackMesh(t)
  const live = inFolder(mesh)
  const at = (name: string) => join(mesh.directory, name)
  const nodes = await mesh.linked({ a: { raft: RAFT, found: true }, b: { raft: RAFT } })
  await nodes.b.anchors.create(PLACE, { timeoutMs: 60_000 })
  for (const [name, node] of Object.entries(nodes)) {
    await serveAdmin(node)
    const create = ['backup', 'create', at(`backup-${name}`), '-d', at(name), '--saves', live.flag]
    const inventory = plainInventory({ [GEM]: 64 })
    await node.saves.open({ player: name }, { ...live.stores.of(name), ...inventory })
    t.match(await silo([...create, ...HOLD]), { exitCode: 0 })
  }
  await Promise.all([nodes.a.stop(), nodes.b.stop()])
  const restore = (...words: string[]) => silo(['backup', 'restore', '--yes', ...words])

  t.match(await restore(at('backup-b'), '-d', at('alone')), {
    exitCode: 0,
    stderr: /Next:\n {2}this has restored one server and no saves; .* you restore none with --whole-mesh/,
  })
  let advice = ''
  for (const name of ['a', 'b']) {
    const words = [at('backup-a'), at('backup-b'), '--whole-mesh', '--server', name, '-d', at(`new-${name}`)]
    const { exitCode, stderr } = await restore(...words)
    t.equal(exitCode, 0)
    advice += stderr
  }
  t.match(
    advice,
    /start [ab] on the directory that is restored from its own backup\n {2}start the other servers/,
  )
  t.notMatch(advice, /silo-mesh reclaim/)
  t.notMatch(advice, /this has restored one server/)
})

t.test('a mesh that has never founded its Raft group is rehearsed and restored', async (t) => {
  const mesh = new LoopbackMesh(t)
  const live = inFolder(mesh)
  const { a, b } = await mesh.linked({ a: { raft: RAFT }, b: { raft: RAFT } })
  await serveAdmin(a)
  b.storage('vault').deposit(GEM, 5)
  const inventory = plainInventory({ [GEM]: 64 })
  await b.saves.open({ player: 'ann' }, { ...live.stores.of('ann'), ...PLAYER_OPTIONS, ...inventory })
  const backup = join(mesh.directory, 'backup')
  const create = ['backup', 'create', backup, '-d', join(mesh.directory, 'a'), '--saves', live.flag]
  t.match(await silo([...create, ...HOLD]), { exitCode: 0 })
  await Promise.all([a.stop(), b.stop()])

  for (const way of ['rehearsal', 'whole-mesh']) {
    const [dataDir, copy] = [join(mesh.directory, way), inFolder(mesh, `saves-of-${way}`)]
    const restore = ['backup', 'restore', backup, `--${way}`, '--yes', '-d', dataDir, '--saves', copy.flag]
    t.match(await silo(restore), { exitCode: 0, stderr: /the restore founds one/ })
    const node = await mesh.start('a', { dataDir, found: true, raft: RAFT })
    t.equal(await gemsOn(node, copy.stores), 69)
    t.match(await node.anchors.create(PLACE, { timeoutMs: 60_000 }), PLACE)
    await t.resolves(node.storage('vault').withdraw(GEM, 5, { mode: 'backed' }))
    await node.stop()
  }
})

t.test('such a mesh also comes back from the backups of several servers', async (t) => {
  const mesh = new LoopbackMesh(t)
  const nodes = await mesh.linked({ a: { raft: RAFT }, b: { raft: RAFT } })
  const at = (name: string) => join(mesh.directory, name)
  for (const [name, node] of Object.entries(nodes)) {
    await serveAdmin(node)
    node.storage('vault').deposit(GEM, 5)
    await silo(['backup', 'create', at(`backup-${name}`), '-d', at(name)])
  }
  await Promise.all([nodes.a.stop(), nodes.b.stop()])
  const restore = (...words: string[]) => silo(['backup', 'restore', '--yes', ...words])
  t.match(await restore(at('backup-a'), at('backup-b'), '--whole-mesh'), {
    exitCode: 64,
    stderr: /alone with --whole-mesh, and with --keep/,
  })
  t.match(await restore(at('backup-a'), '--whole-mesh', '--keep', 'b', '-d', at('new-a')), { exitCode: 0 })
  t.match(await restore(at('backup-b'), '-d', at('new-b')), { exitCode: 0 })
  const a = await mesh.start('a', { dataDir: at('new-a'), raft: RAFT })
  const b = await mesh.start('b', { dataDir: at('new-b'), raft: RAFT, peers: [a.address] })
  t.match(await b.anchors.create(PLACE, { timeoutMs: 60_000 }), PLACE)
  await until(() => a.storage('vault').quantity(GEM), { is: 10n })
})

t.test(
  'a backup whose strong keys are in a backend is restored into an empty one, but not rehearsed',
  async (t) => {
    const mesh = new LoopbackMesh(t)
    for (const name of ['unused', 'used']) {
      const node = await mesh.start(name, { backend: new MemoryBackend(), strongKeys: 'backend' })
      await serveAdmin(node)
      if (name === 'used') await node.storages.create({ id: 'vault' }, { timeoutMs: 60_000 })
      const backup = join(mesh.directory, `backup-${name}`)
      const made = await silo(['backup', 'create', backup, '-d', join(mesh.directory, name)])
      t.equal(made.exitCode, 0, made.stderr)
      await node.stop()
      t.match(await silo(['backup', 'verify', backup]), { exitCode: 0 })
      const dataDir = join(mesh.directory, `new-${name}`)
      const restore = (way: string) => silo(['backup', 'restore', backup, way, '--yes', '-d', dataDir])
      t.match(await restore('--rehearsal'), { exitCode: 64, stderr: /no Raft group.* backend/ })
      t.match(await restore('--whole-mesh'), { exitCode: 0, stderr: /needs an empty backend/ })
      const back = await mesh.start(name, { backend: new MemoryBackend(), strongKeys: 'backend', dataDir })
      const found = await back.storages.get('vault', { linearizable: true, timeoutMs: 60_000 })
      t.equal(found !== undefined, name === 'used')
      await back.stop()
    }
  },
)
