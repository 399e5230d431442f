import { randomBytes } from 'node:crypto'
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { nodeHandlers } from '../../src/admin/handlers.js'
import { routes } from '../../src/admin/routes.js'
import { serveControl } from '../../src/admin/server.js'
import { OverloadedError } from '../../src/base/model/errors.js'
import { silentLogger } from '../../src/base/model/logger.js'
import { MeshNode } from '../../src/index.js'
import type { MeshNodeOptions } from '../../src/node/config/config.js'
import { createRealEnvironment } from '../../src/platform/real-environment.js'
import { hasRetired } from '../node/has-retired.js'
import { until } from '../until.js'
import { json, silo, temporaryDirectory } from './harness.js'
import { controlOf } from './served.js'

const common = {
  clusterId: 'sky',
  secret: randomBytes(32),
  listen: { host: '127.0.0.1', port: 0 },
  heartbeatIntervalMs: 100,
  syncIntervalMs: 100,
}

/** A node in this process that answers the control socket of its directory. */
async function serveNode(t: Test, options: Pick<MeshNodeOptions, 'serverId'> & Partial<MeshNodeOptions>) {
  const dataDir = options.dataDir ?? (await temporaryDirectory(t))
  const node = await MeshNode.start({ ...common, dataDir, ...options })
  const control = await controlOf(node, dataDir)
  t.teardown(async () => {
    await control.close()
    await node.stop()
  })
  return { node, words: ['--data-dir', dataDir] }
}

t.test('worlds come to a server and go, from the command line', async (t) => {
  const one = await serveNode(t, { serverId: 'one', found: true, worlds: ['New World'] })
  const two = await serveNode(t, { serverId: 'two', peers: [one.node.address] })
  await two.node.ready
  one.node.storage('chest', { world: 'New World' }).deposit('minecraft:dirt', 7)

  t.strictSame(await json(['world', 'list', ...two.words]), {
    worlds: [{ world: 'New World', hosted: false, hosts: ['one'], lasting_hosts: ['one'] }],
  })
  t.match(await silo(['world', 'drop', 'New World', ...one.words]), { exitCode: 77, stderr: /last copy/ })
  t.match(await silo(['world', 'drop', 'New World', ...two.words]), { exitCode: 77, stderr: /New World/ })
  t.match(await silo(['world', 'add', 'New World', ...two.words]), {
    exitCode: 0,
    stdout: 'New World is hosted here\n',
  })
  t.equal(two.node.storage('chest', { world: 'New World' }).quantity('minecraft:dirt'), 7n)
  t.match(await silo(['world', 'list', ...two.words]), { exitCode: 0, stdout: /New World │ yes +│ one, two/ })
  t.strictSame(await json(['world', 'drop', 'New World', ...one.words]), {
    world: 'New World',
    hosted: false,
  })
  t.strictSame(one.node.worlds.list(), [])

  t.strictSame(await json(['world', 'drop', 'New World', '--force', ...two.words]), {
    world: 'New World',
    hosted: false,
  })
  t.match(await silo(['world', 'list', ...two.words]), { exitCode: 0, stderr: /no world/ })
  for (const bad of [['add', ''], ['add'], ['add', 'x', '--timeout-ms', '0'], ['drop', 'x', '--forced']])
    t.equal((await silo(['world', ...bad, ...two.words])).exitCode, 64, bad.join(' '))
})

t.test('a stopped host is listed, and its retirement names the worlds that go with it', async (t) => {
  const one = await serveNode(t, { serverId: 'one', found: true, worlds: ['end'] })
  const two = await serveNode(t, {
    serverId: 'two',
    role: 'member',
    peers: [one.node.address],
    worlds: ['end', 'nether'],
  })
  await two.node.ready
  await until(() => one.node.worlds.otherHosts('nether').length, { is: 1 })
  await two.node.stop()
  await until(() => one.node.members.list()[1]?.status, { is: 'left' })
  t.strictSame(await json(['world', 'list', ...one.words]), {
    worlds: [
      {
        world: 'end',
        hosted: true,
        hosts: ['one', 'two'],
        lasting_hosts: ['one', 'two'],
        doubtful_hosts: ['one', 'two'],
      },
      { world: 'nether', hosted: false, hosts: ['two'], lasting_hosts: ['two'] },
    ],
  })
  for (const command of ['retire', 'remove'])
    t.match(await silo(['members', command, 'two', ...one.words]), {
      exitCode: 77,
      stderr: /no other server hosts nether, so[\s\S]*pass --yes/,
    })
  t.equal(one.node.members.list().length, 2)
  t.match(await silo(['members', 'retire', 'two', '--yes', ...one.words]), {
    exitCode: 0,
    stderr: /no other server hosts nether, so/,
  })
  await until(() => hasRetired(one.node, 'two'))
  t.strictSame(await json(['world', 'list', ...one.words]), {
    worlds: [{ world: 'end', hosted: true, hosts: ['one'], lasting_hosts: ['one'] }],
  })
})

t.test(
  'a terminal is asked before the last host is retired, and that host brings its items back in a file',
  async (t) => {
    const one = await serveNode(t, { serverId: 'one', found: true })
    const dataDir = await temporaryDirectory(t)
    const ofHost = {
      serverId: 'two',
      role: 'member',
      peers: [one.node.address],
      worlds: ['nether'],
      dataDir,
    } as const
    const host = await MeshNode.start({ ...common, ...ofHost })
    await host.ready
    await host.storage('chest', { world: 'nether' }).deposit('diamond', 500).durable
    await until(() => one.node.worlds.otherHosts('nether').length, { is: 1 })
    await host.stop()
    await until(() => one.node.members.list()[1]?.status, { is: 'left' })

    const retire = (stdin: string) =>
      silo(['members', 'retire', 'two', ...one.words], { isTTY: true, isTyped: true, stdin })
    t.match(await retire('n\n'), { exitCode: 77, stderr: /Retire all the same\?/ })
    t.equal(one.node.members.list().length, 2)
    t.match(await retire('y\n'), { exitCode: 0 })
    await until(() => hasRetired(one.node, 'two'))

    const refused = await MeshNode.start({ ...common, ...ofHost })
    await t.rejects(refused.ready, { code: 'SERVER_RETIRED' })
    await refused.stop()
    const back = await serveNode(t, ofHost)
    const listed = (pattern: RegExp) => readdirSync(dataDir).find((name) => pattern.test(name))
    await until(() => listed(/^lost-worlds-/) !== undefined, { is: true })
    const file = join(dataDir, listed(/^lost-worlds-/)!)
    const doctor = async () => (await silo(['doctor', '--json', ...one.words])).stdout
    t.match(await doctor(), /was retired with the only copy of some worlds/)
    t.match(await silo(['storage', 'import', file, ...back.words]), { exitCode: 0 })
    t.equal(back.node.storage('chest', { world: 'nether' }).quantity('diamond'), 500n)
    rmSync(file)
    t.notMatch(await doctor(), /only copy/)
  },
)

const TERMINAL = { isTTY: true, isTyped: true, stdin: 'n\n' }

for (const kind of ['disposable', 'memory-only'])
  t.test(`a terminal is asked although a ${kind} host remains`, async (t) => {
    const one = await serveNode(t, { serverId: 'one', found: true })
    const host = { peers: [one.node.address], worlds: ['nether'] }
    await (await serveNode(t, { serverId: 'two', role: 'member', ...host })).node.ready
    const options =
      kind === 'disposable'
        ? { disposable: true, dataDir: await temporaryDirectory(t) }
        : { durability: 'memory' as const }
    const match = await MeshNode.start({ ...common, serverId: 'match', ...host, ...options })
    await until(() => one.node.worlds.otherHosts('nether').length, { is: 2 })
    t.match(await silo(['members', 'retire', 'two', ...one.words], TERMINAL), {
      exitCode: 77,
      stderr: /no other lasting server hosts nether.*world add[\s\S]*Retire all the same\?/,
    })
    await match.stop()
  })

for (const cause of ['is overloaded', 'does not know the route'])
  t.test(`a terminal is asked if the server that should list the worlds ${cause}`, async (t) => {
    const dataDir = await temporaryDirectory(t)
    const node = await MeshNode.start({ ...common, serverId: 'one', found: true, dataDir })
    const environment = createRealEnvironment()
    const { worlds: _, ...older } = routes
    const handlers = {
      ...nodeHandlers(node, environment),
      worlds: () => Promise.reject(new OverloadedError('busy')),
    }
    const control = await serveControl(dataDir, {
      routes: cause === 'is overloaded' ? routes : older,
      handlers,
      logger: silentLogger,
      scheduler: environment.scheduler,
    })
    t.teardown(async () => {
      await control.close()
      await node.stop()
    })
    for (const command of ['retire', 'remove'])
      t.match(await silo(['members', command, 'two', '--data-dir', dataDir], TERMINAL), {
        exitCode: 77,
        stderr: /was not checked because[\s\S]*Re(tire|move) all the same\?/,
      })
  })

t.test('a terminal is asked before a retirement leaves a world to a host that is off', async (t) => {
  const one = await serveNode(t, { serverId: 'one', found: true })
  for (const serverId of ['two', 'three']) {
    const settings = { serverId, role: 'member', peers: [one.node.address], worlds: ['nether'] } as const
    const host = await MeshNode.start({ ...common, ...settings, dataDir: await temporaryDirectory(t) })
    await host.ready
    await until(() => one.node.worlds.otherHosts('nether').includes(serverId))
    await host.stop()
    await until(() => one.node.members.list().find((each) => each.serverId === serverId)?.status, {
      is: 'left',
    })
  }
  t.match(
    await silo(['members', 'retire', 'three', ...one.words], { isTTY: true, isTyped: true, stdin: 'n\n' }),
    {
      exitCode: 77,
      stderr: /remaining hosts of these worlds are away.*nether \(two\)/,
    },
  )
})
