import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { mkdir, rm } from 'node:fs/promises'
import { createServer } from 'node:net'
import t, { type Test } from 'tap'
import { reportHandlers } from '../../src/admin/handlers/reports.js'
import { serveAdmin } from '../../src/admin/serve-admin.js'
import { DiskFullError, MeshNode, type MeshNodeOptions, NoQuorumError } from '../../src/index.js'
import { adminAccess } from '../../src/node/access/admin.js'
import { LEDGER_OPTIONS } from '../../src/node/config/node-options.js'
import { readOptions } from '../../src/node/config/option-table.js'
import { coreOf } from '../../src/node/internals.js'
import { Rollbacks } from '../../src/node/rollback/rollbacks.js'
import { controlPath } from '../../src/platform/control-socket.js'
import { TestMesh } from '../../src/testing.js'
import { Login, SaveFile, twoServers } from '../saves/player.js'
import { udpPorts } from '../udp-ports.js'
import { silo, temporaryDirectory } from './harness.js'

t.test('no option is dropped in silence', async (t) => {
  const repeated = await silo(['ledger', '--by', 'a', '--by', 'b', '-d', '/nonexistent'])
  t.match(repeated.stderr, '--by is given more than once')
  const swallowed = await silo(['ledger', '--by', '--all', '-d', '/nonexistent'])
  t.match(swallowed.stderr, '--all is taken as the value of --by')
  t.match((await silo(['members', '-d', '/nonexistent', 'retire', 'c'])).stderr, '/nonexistent')
})

t.test('a data directory that does not exist is named as such', async (t) => {
  t.match((await silo(['status', '-d', '/nonexistent'])).stderr, 'because that directory does not exist')
})

t.test('an empty range of time is named', async (t) => {
  const { stderr } = await silo([
    'ledger',
    '--since',
    '2020-01-01',
    '--until',
    '2020-01-01',
    '-d',
    '/nonexistent',
  ])
  t.match(stderr, /from 2020-01-01T00:00:00.000Z until .* is empty/)
})

t.test('a leave whose peer falls silent is an error, and can be repeated', async (t) => {
  await using servers = await twoServers()
  const { game, mesh } = servers
  await mesh.pass(10_000)
  game.storage('vault').deposit('dirt', 3)
  const core = coreOf(game)
  void core.stop({ depart: true })
  mesh.crash('hub')
  const leave = reportHandlers(game, core.environment.scheduler).leave as (input: object) => Promise<unknown>
  await t.rejects(mesh.passUntil(leave({})), /departure is not complete.*start it again/)
  const hub = await mesh.start('hub')
  const again = await mesh.start('game')
  await mesh.pass(20_000)
  t.equal(await mesh.passUntil(coreOf(again).stop({ depart: true })), undefined)
  await mesh.pass(5_000)
  t.equal(hub.storage('vault').takeable('dirt'), 3n)
})

t.test('help begins with the daily commands, and a mistyped option gets a suggestion', async (t) => {
  t.match(
    (await silo(['--help'])).stdout,
    /\nWhere to begin:\n {2}demo .*\n\nEvery day:\n {2}status .*\nThe support desk:\n {2}saves .*\nServers:.*\nOther commands:/s,
  )
  t.throws(() => readOptions(LEDGER_OPTIONS, { maxByte: 1 }), /maxByte: .*did you mean maxBytes\?/)
})

async function loneServer(t: Test, options: Pick<MeshNodeOptions, 'listen'> = {}) {
  const dataDir = t.testdir()
  const node = await MeshNode.start({
    clusterId: 'test',
    serverId: 'a',
    secret: new Uint8Array(32),
    dataDir,
    found: true,
    ledger: {},
    ...options,
  })
  t.teardown(() => node.stop().catch(() => undefined))
  await node.ready
  return { dataDir, node, run: (...words: string[]) => silo([...words, '-d', dataDir]) }
}

t.test('stop reports a game that fails to stop', async (t) => {
  const { node, run } = await loneServer(t)
  await serveAdmin(node, { onStop: () => Promise.reject(new Error('busy')) })
  t.match(await run('stop'), { exitCode: 77, stderr: /still runs/ })
})

t.test('stop reports last writes that the disk has refused', async (t) => {
  const { node, run } = await loneServer(t)
  const { durableState } = coreOf(node)
  const close = durableState.close.bind(durableState)
  durableState.close = () => close().then(() => Promise.reject(new DiskFullError('the disk is full')))
  await serveAdmin(node, { onStop: () => node.stop() })
  t.match(await run('stop'), { stdout: /^$/, stderr: /DISK_FULL/ })
})

t.test('stop ends a game that first closes the control socket', async (t) => {
  const { node, run } = await loneServer(t)
  const admin = await serveAdmin(node, { onStop: (): Promise<void> => admin.close().then(() => node.stop()) })
  t.match(await run('stop'), { exitCode: 0, stderr: /has not said how its stop went/ })
})

t.test('doctor answers during a long count, and says so', async (t) => {
  const { node, run } = await loneServer(t)
  const storage = node.storage('vault')
  await storage.deposit('dirt', 1).durable
  const { table } = coreOf(node).durableState.partitions.shared
  const vault = table.awakeStorage(table.storages.find('vault'))
  // The count meets the same storage without end.
  t.intercept(table.storages, 'count', { value: Number.MAX_SAFE_INTEGER })
  table.awakeStorage = () => vault
  await serveAdmin(node)
  t.match(await run('doctor'), { stdout: /still being counted/ })
})

t.test('a stop knows whether its hand-over was finished', async (t) => {
  for (const keeper of ['answers', 'is too slow', 'dies']) {
    await using mesh = new TestMesh()
    await mesh.start('hub', { keeper: true })
    const game = await mesh.start('game', { acceptablePauseMs: 20_000 })
    await mesh.pass(10_000)
    game.storage('vault').deposit('dirt', 3)
    if (keeper !== 'answers') void mesh.freeze('hub', 30_000)
    const stopped = game.stop()
    await mesh.pass(2_500)
    if (keeper === 'dies') mesh.crash('hub')
    await mesh.passUntil(stopped)
    t.equal(adminAccess(game).isHandOverUnfinished(), keeper !== 'answers', `the keeper ${keeper}`)
  }
})

t.test('stop warns of an unfinished hand-over', async (t) => {
  const { node, run } = await loneServer(t)
  coreOf(node).keepers.wasCutShort = true
  await serveAdmin(node, { onStop: () => node.stop() })
  t.match(await run('stop', '--json'), {
    stdout: /"hand_over_unfinished": ?true/,
    stderr: /may stay out of reach/,
  })
})

t.test('stop warns of rights that it has kept', async (t) => {
  const { node, run } = await loneServer(t)
  coreOf(node).keepers.hasKeptRights = true
  await serveAdmin(node, { onStop: () => node.stop() })
  const { exitCode, stderr, stdout } = await run('stop', '--json')
  t.strictSame([exitCode, JSON.parse(stdout)], [0, { server_id: 'a', stopped: true, kept_rights: true }])
  t.match(stderr, /no keeper could take the rights of a/)
})

t.test('stop fails, and names the players whose last save is not stored', async (t) => {
  const { node, run } = await loneServer(t)
  await new Login(node, new SaveFile()).open()
  const alex = new Login(node, new SaveFile())
  await node.saves.open({ player: 'alex' }, alex.callbacks)
  alex.isFailing = true
  await serveAdmin(node, { onStop: () => node.stop({ saveTimeoutMs: 1_000 }) })
  const { exitCode, stderr, stdout } = await run('stop', '--json')
  t.equal(exitCode, 1)
  t.strictSame(JSON.parse(stdout).unsaved, { count: 1, scopes: ['player:alex'] })
  t.match(stderr, /without the last save of player:alex\. /)
})

t.test('key rotate warns of a secret that is not on disk', async (t) => {
  const { dataDir, node, run } = await loneServer(t)
  await serveAdmin(node)
  const obstacle = `${dataDir}/mesh-rotated.key`
  await mkdir(obstacle)
  t.match(await run('key', 'rotate', '--json'), { stdout: /"is_unsaved": ?true/, stderr: /only in memory/ })
  await rm(obstacle, { recursive: true })
  t.match(await run('key', 'rotate'), { stdout: /generation 2/, stderr: /^$/ })
})

t.test('a rollback that fails between two pieces does not say that nothing has changed', async (t) => {
  const { node, run } = await loneServer(t)
  for (const chest of ['a', 'b']) await node.storage(chest).deposit('dirt', 1, { by: 'steve' }).durable
  const firstPiece = await new Rollbacks(node, 1).draft({ by: 'steve' }, { timeoutMs: 30_000 })
  const pieces = [firstPiece]
  t.capture(
    Rollbacks.prototype,
    'draft',
    async () => pieces.pop() ?? Promise.reject(new NoQuorumError('split')),
  )
  await serveAdmin(node)
  const { stderr } = await run('rollback', '--by', 'steve', '--since', '1h', '--yes')
  t.equal(node.storage('a').quantity('dirt'), 0n)
  t.match(stderr, /stopped halfway/)
  t.notMatch(stderr, /Nothing has changed/)
})

t.test('join names the flags that an existing config overrules', async (t) => {
  const { node } = await loneServer(t, { listen: { host: '127.0.0.1', port: 0 } })
  const { token } = await node.invites.create()
  const words = ['join', token, '--server', 'b', '-d', await temporaryDirectory(t)]
  const signal = AbortSignal.abort()
  await silo(words, { signal })
  t.match(await silo([...words, '--listen', 'localhost:0'], { signal }), { stderr: /--listen is ignored/ })
})

t.test('init advises commands that can be pasted, and config show misses the secret', async (t) => {
  const dataDir = `${await temporaryDirectory(t)}/my server`
  const { stdout } = await silo(['init', '--cluster', 'test', '--server', 'a', '-d', dataDir])
  t.match(stdout, `up --data-dir '${dataDir}'`)
  await rm(`${dataDir}/mesh.key`)
  t.match(await silo(['config', 'show', '-d', dataDir]), { stderr: /would not start.*mesh\.key/ })
})

t.test('dht says when the nodes that it was to join are silent', async (t) => {
  const port = await udpPorts()
  await using silent = createSocket('udp4').bind(0, '127.0.0.1')
  await once(silent, 'listening')
  const words = [
    'dht',
    '--host',
    '127.0.0.1',
    '--port',
    `${port}`,
    '--dht',
    `127.0.0.1:${silent.address().port}`,
  ]
  t.match(await silo(words, { signal: AbortSignal.abort() }), { exitCode: 0, stderr: /no DHT node answers/ })
})

t.test('status and doctor say that a server which does not answer may be frozen', async (t) => {
  const directory = await temporaryDirectory(t)
  const silent = createServer((socket) => socket.on('error', () => undefined).resume())
  await once(silent.listen(controlPath(directory)), 'listening')
  t.teardown(() => void silent.close())
  const [status, doctor] = await Promise.all(
    ['status', 'doctor'].map((name) => silo([name, '-d', directory])),
  )
  t.match(status, { exitCode: 75, stderr: /gave no answer within \d+ ms\. Its process .* may be frozen/ })
  t.match(doctor, { exitCode: 2, stdout: /may be frozen/ })
})

t.test('backup without a subcommand points to backup create', async (t) => {
  t.match(await silo(['backup', '-d', 'x']), { exitCode: 64, stderr: /`silo-mesh backup create </ })
  t.notMatch((await silo(['backup', 'restore', '--wrong'])).stderr, /backup create/)
})
