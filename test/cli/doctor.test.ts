import { existsSync } from 'node:fs'
import t from 'tap'
import { DASHBOARD_ROUTES } from '../../src/admin/http/http-server.js'
import { routes } from '../../src/admin/routes.js'
import { serveAdmin } from '../../src/admin.js'
import { cutLinks } from '../../src/node/internals.js'
import { createRealEnvironment } from '../../src/platform/real-environment.js'
import { LoopbackMesh } from '../node/loopback-mesh.js'
import { until } from '../until.js'
import { silo } from './harness.js'
import { type Served, servedAlone, servedThree } from './served.js'

interface Finding {
  readonly check: string
  readonly message: string
}

const finding = (server: Served, name: string) =>
  until(async () => (await server.json(['doctor'])).findings.find(({ check }: Finding) => check === name))
const tokenOf = ({ admin }: Served) => ({ authorization: `Bearer ${admin.dashboardUrl!.split('=')[1]}` })

t.test('doctor, status, the probes and the dashboard agree when two of three servers are gone', async (t) => {
  const { a, b, c } = await servedThree(t)
  b.node.storage('vault').deposit('diamond', 40)
  await b.node.flush('STRONG')
  // A loaded machine may cause a warning about the event loop or the disk, and nothing else.
  await until(async () =>
    (await a.json(['doctor'])).findings.every(({ check }: Finding) => ['event_loop', 'disk'].includes(check)),
  )
  t.equal((await fetch(`${a.admin.url}/readyz`)).status, 200)

  await Promise.all([b.node.stop(), c.node.stop()])
  await a.node.storage('vault').deposit('dirt', 1).durable
  await finding(a, 'majority')
  t.match(await finding(a, 'rights'), { message: /^40 items .* b holds the rights/ })
  t.match(await a.run(['doctor']), {
    exitCode: 2,
    stdout: /^failure: no majority: 1 of 3 voters.*Bring back b, c.*members retire b/s,
  })
  const { lag } = await until(async () =>
    (await a.json(['doctor'])).servers.find(({ lag }: { lag?: { ms: number } }) => lag && lag.ms > 0),
  )
  t.ok(lag.writes >= 1)
  t.match(await a.run(['status']), { exitCode: 0, stdout: /^health +failure: no majority/ })
  const ready = await fetch(`${a.admin.url}/readyz`)
  t.match([ready.status, await ready.text()], [503, /^failure: majority/])
  t.equal((await fetch(`${a.admin.url}/livez`)).status, 200)
  t.match(await (await fetch(`${a.admin.url}/v1/overview`, { headers: tokenOf(a) })).json(), {
    verdict: 'failure',
  })
  t.match(await b.run(['doctor']), { exitCode: 2, stdout: /^failure: no node runs/ })
})

t.test(
  'a wrong clock and an unresolved duplicate are warnings, and the duplicate can be resolved',
  async (t) => {
    const real = createRealEnvironment()
    const environment = {
      ...real,
      clock: {
        ...real.clock,
        monotonicMs: () => real.clock.monotonicMs(),
        wallMs: () => Date.now() + 30_000,
      },
    }
    const { a, b } = await servedThree(t, (name) => (name === 'c' ? { environment } : {}))
    t.match(await finding(a, 'clocks'), { message: /the clock of c is (29|30|31)s ahead/ })

    for (const { node } of [a, b]) node.storage('vault').deposit('diamond', 5)
    await Promise.all([a.node.flush('STRONG'), b.node.flush('STRONG')])
    for (const { node } of [a, b])
      t.ok(node.storage('vault').tryWithdraw('diamond', 2, { operationId: 'order-1' }))
    for (const server of [a, b]) await finding(server, 'duplicates')
    t.match(await a.run(['doctor']), { exitCode: 1 })
    t.match(await a.run(['duplicate', 'list']), { stdout: /vault +│ order-1 +│ unresolved │ a .*│ b /s })
    t.match(await a.run(['duplicate', 'resolve', 'vault', 'other']), { exitCode: 77 })
    t.match(await a.run(['duplicate', 'resolve', 'vault', 'order-1']), { exitCode: 0 })
    await until(async () => (await b.json(['duplicate', 'list'])).duplicates.length, { is: 0 })
    t.equal(a.node.storage('vault').quantity('diamond'), 6n)
  },
)

t.test('the HTTP port gives no data without the token, and changes nothing with it', async (t) => {
  const a = await servedAlone(t)
  const status = async (path: string, init?: RequestInit) => (await fetch(a.admin.url + path, init)).status
  t.equal((await a.run(['dashboard'])).stdout, `${a.admin.dashboardUrl}\n`)
  for (const [name, { method, path }] of Object.entries(routes)) {
    const target = path.replace(/\{\w+\}/g, 'x')
    const isOffered = (DASHBOARD_ROUTES as readonly string[]).includes(name)
    t.equal(await status(target, { method }), 401, `${name} without a token`)
    // A player's page is the only one that needs a parameter.
    const answered = name === 'player' ? 400 : 200
    t.equal(await status(target, { method, headers: tokenOf(a) }), isOffered ? answered : 404, name)
    if (isOffered) t.equal(method, 'GET')
  }
  t.equal(await status('/v1/overview', { headers: { authorization: 'Bearer wrong' } }), 401)
  t.equal(await status('/page/missing.js'), 404)
})

t.test('an embedded node is served until it stops, and can be served again at once', async (t) => {
  const mesh = new LoopbackMesh(t)
  const node = await mesh.start('a', { found: true })
  const words = ['--data-dir', `${mesh.directory}/a`]
  await t.rejects(serveAdmin(node, { http: '9464' }), { code: 'CONFIG_INVALID' })
  await t.rejects(serveAdmin(node, { http: new URL(node.address).host }), { code: 'ADDRESS_IN_USE' })
  const first = await serveAdmin(node, { http: '127.0.0.1:0' })
  t.match(await silo(['stop', ...words]), { exitCode: 77, stderr: /embedded in a game/ })
  t.match(await silo(['invite', '--timeout-ms', '60000', ...words]), {
    exitCode: 0,
    stdout: /^silo-mesh-1\./,
  })
  await node.stop()
  t.notOk(existsSync(first.socketPath!))

  const again = await mesh.start('a')
  const second = await serveAdmin(again, { http: new URL(first.url!).host, onStop: () => again.stop() })
  t.equal(second.dashboardUrl, first.dashboardUrl)
  t.match(await silo(['stop', ...words]), { exitCode: 0, stdout: 'a has stopped\n' })
  await t.rejects(serveAdmin(await mesh.startInMemory('m')), {
    message: /needs the option directory or http/,
  })
})

t.test('the ledgers of all servers show who took the diamonds', async (t) => {
  const { a, b, c } = await servedThree(t)
  await a.node.storage('Vault').deposit('diamond[damage=1]', 9, { by: 'player:Alex' }).reached('STRONG')
  await a.node.storage('Vault').deposit('diamond_block', 1, { by: 'player:Alex' }).reached('STRONG')
  await b.node.storage('Vault').withdraw('diamond[damage=1]', 7, { by: 'player:Steve', level: 'STRONG' })
  const search = ['ledger', '--timeout-ms', '30000', '--storage', 'Vault', '--item', 'DIAMOND']

  t.match(await a.run([...search, '--by', 'steve']), { stdout: /^$/, stderr: /no matching line .*--all/ })
  const all = await a.run([...search, '--all'])
  t.match(all, {
    exitCode: 0,
    stdout: /^\S+ {2}a {2}deposit .* 9 .*player:Alex.*\n\S+ {2}b {2}withdraw .* 7 .*player:Steve.*\n$/,
  })
  t.match(await a.json([...search, '--all', '--by', 'STEVE']), { server_id: 'b', amount: '7' })
  t.match(await a.run([...search, '--all', '--exact']), { stdout: /^$/, stderr: /no matching line/ })
  t.same(
    (await c.node.ledger.search({ limit: 1, timeoutMs: 30_000 })).entries.map(({ serverId }) => serverId),
    ['b'],
  )

  cutLinks(a.node, ['b'])
  await until(() => a.node.status().links, { is: 1 })
  t.match(await a.run([...search, '--all']), { exitCode: 0, stdout: /Steve/ }, 'c relays the question')
  await b.node.stop()
  await until(() => !a.node.members.list().some((each) => each.serverId === 'b' && each.status === 'alive'))
  t.match(await a.run([...search, '--all']), { exitCode: 75, stdout: /Alex/, stderr: /^b did not answer/ })
})

t.test("players' text cannot draw rows or colours, and an unknown storage gets advice", async (t) => {
  const a = await servedAlone(t, { worlds: ['nether'] })
  const forged = 'x\n│ minecraft:diamond │ 999 │\u001b[31mred\u001b[0m\t'
  const item = { id: 'stick', components: { custom_name: forged } }
  await a.node.storage('vault').deposit(item, 1, { operationId: forged }).durable
  const anchor = await a.node.anchors.create({
    storage: 'vault',
    world: 'nether',
    position: { x: 0, y: 0, z: 0 },
    metadata: { owner: forged },
  })
  for (const words of [
    ['storage', 'show', 'vault'],
    ['anchor', 'show', anchor.id],
    ['ledger'],
    ['storage', 'export'],
  ]) {
    const { stdout } = await a.run(words, { isTTY: true })
    t.match(stdout, /999/, words.join(' '))
    t.notMatch(stdout, /\n│ minecraft:diamond|\t/)
    t.notOk(stdout.includes('\u001b[31m'))
  }
  t.equal((await a.json(['anchor', 'show', anchor.id])).metadata.owner, forged, 'JSON has the exact text')

  a.node.storage('chest', { world: 'nether' }).deposit('dirt', 1)
  t.match(await a.run(['storage', 'show', 'Valt']), { exitCode: 0, stderr: /Did you mean vault\?/ })
  t.match(await a.run(['storage', 'withdraw', 'chest', 'dirt', '1']), {
    exitCode: 77,
    stderr: /Did you mean chest --world nether\?/,
  })
})
