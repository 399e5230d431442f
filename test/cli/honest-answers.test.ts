import t, { type Test } from 'tap'
import { reportHandlers } from '../../src/admin/handlers/reports.js'
import { serveAdmin } from '../../src/admin/serve-admin.js'
import { DiskFullError, MeshNode } from '../../src/index.js'
import { LEDGER_OPTIONS } from '../../src/node/config/node-options.js'
import { readOptions } from '../../src/node/config/option-table.js'
import { coreOf } from '../../src/node/internals.js'
import { twoServers } from '../items/saves/player.js'
import { silo } from './harness.js'

t.test('no option is dropped in silence', async (t) => {
  const repeated = await silo(['ledger', '--by', 'a', '--by', 'b', '-d', '/nonexistent'])
  t.match(repeated.stderr, '--by is given more than once')
  t.match((await silo(['members', '-d', '/nonexistent', 'retire', 'c'])).stderr, '/nonexistent')
})

t.test('a leave whose peer falls silent is an error, and can be repeated', async (t) => {
  await using servers = await twoServers()
  const { game, mesh } = servers
  await mesh.pass(10_000)
  game.storage('vault').deposit('dirt', 3)
  const core = coreOf(game)
  void core.stop({ depart: true })
  mesh.crash('hub')
  const leave = reportHandlers(game, core.environment.scheduler).leave as () => Promise<unknown>
  await t.rejects(mesh.passUntil(leave()), /departure is not complete.*start it again/)
  const hub = await mesh.start('hub')
  const again = await mesh.start('game')
  await mesh.pass(20_000)
  t.equal(await mesh.passUntil(coreOf(again).stop({ depart: true })), undefined)
  await mesh.pass(5_000)
  t.equal(hub.storage('vault').takeable('dirt'), 3n)
})

t.test('help begins with the daily commands, and a mistyped option gets a suggestion', async (t) => {
  t.match((await silo(['--help'])).stdout, /\n\nEvery day:\n {2}status .*\nServers:.*\nOther commands:/s)
  t.throws(() => readOptions(LEDGER_OPTIONS, { maxByte: 1 }), /maxByte: .*did you mean maxBytes\?/)
})

async function loneServer(t: Test) {
  const dataDir = t.testdir()
  const node = await MeshNode.start({
    clusterId: 'test',
    serverId: 'a',
    secret: new Uint8Array(32),
    dataDir,
    found: true,
  })
  t.teardown(() => node.stop().catch(() => undefined))
  await node.ready
  return { node, run: (command: string) => silo([command, '-d', dataDir]) }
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
