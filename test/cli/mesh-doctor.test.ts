import { readFileSync } from 'node:fs'
import t from 'tap'
import { DiskFullError } from '../../src/base/model/errors.js'
import { silentLogger } from '../../src/base/model/logger.js'
import { redeemInvite } from '../../src/index.js'
import { RefusalLog } from '../../src/mesh/link/refusal-log.js'
import { coreOf } from '../../src/node/internals.js'
import { LoopbackMesh, RAFT } from '../node/loopback-mesh.js'
import { stopWithoutReport } from '../node/stop-without-report.js'
import { until } from '../until.js'
import { temporaryDirectory } from './harness.js'
import { RunningHere } from './running-here.js'
import { type Served, serve, servedThree } from './served.js'

interface Finding {
  readonly check: string
  readonly message: string
}

const finding = (server: Served, name: string, message = /./) =>
  until(async () =>
    (await server.json(['doctor'])).findings.find(
      (each: Finding) => each.check === name && message.test(each.message),
    ),
  )
/** A loaded machine may cause a warning about the event loop or the disk, and nothing else. */
const healthy = (server: Served) =>
  until(async () =>
    (await server.json(['doctor'])).findings.every(({ check }: Finding) => /event_loop|disk/.test(check)),
  )

t.test(
  'doctor reports a server that cannot write, also an unserved one, and /readyz stays local',
  async (t) => {
    const { a, b, c } = await servedThree(t)
    await c.node.storage('vault').deposit('coal', 40).reached('STRONG')
    await c.admin.close()
    await healthy(a)
    Object.defineProperty(coreOf(c.node).durableState, 'journalStatus', { value: 'full', configurable: true })
    t.match(await finding(a, 'journal'), { severity: 'failure', found_on: ['c'] })
    t.match(await b.run(['doctor']), { exitCode: 2, stdout: /^failure on c: the disk is full/ })
    t.equal((await fetch(`${a.admin.url}/readyz`)).status, 200)
    t.equal(coreOf(c.node).monitor, undefined, 'the answer leaves no monitor running')
    Reflect.deleteProperty(coreOf(c.node).durableState, 'journalStatus')

    coreOf(c.node).monitor = { survey: () => Promise.reject(new DiskFullError('no answer')) } as never
    t.match(await finding(a, 'members'), { message: /^c did not answer/ })

    await c.node.stop()
    t.match(await finding(a, 'members', /^c has been away/), { found_on: { 0: 'a' } })
    const { findings } = await a.json(['doctor'])
    t.equal(findings.filter(({ check }: Finding) => check === 'members').length, 1, 'it is said once')
    await finding(a, 'rights')
    t.match(await a.run(['doctor']), {
      exitCode: 1,
      stdout: /advice \(keepers\): the stop of c has put 40 items out of reach/,
    })
  },
)

t.test('a wrong secret is named on both sides, and nobody is told to retire anybody', async (t) => {
  const { a, c, mesh } = await servedThree(t)
  const listen = { host: '127.0.0.1', port: c.node.identity.port }
  await c.node.stop()
  const wrong = await serve(await mesh.start('c', { listen, raft: RAFT, secret: new Uint8Array(32).fill(9) }))
  await finding(wrong, 'majority')
  const there = await wrong.run(['doctor'])
  t.match(there, { exitCode: 2, stdout: /^failure: .*\(wrong-secret\).*mesh\.key/s })
  await finding(a, 'links')
  const here = await a.run(['doctor'])
  t.match(here, { exitCode: 1, stdout: /wrong-secret/ })
  t.notMatch(there.stdout + here.stdout, /members retire|raft recover/)

  await wrong.node.stop()
  await mesh.start('c', { listen, raft: RAFT })
  await healthy(a)
})

t.test('the items of a retired server are reported as out of reach until they have passed on', async (t) => {
  const { a, b, c, mesh } = await servedThree(t)
  const d = await mesh.start('d', { peers: [a.node.address], raft: RAFT })
  await d.ready
  await d.storage('vault').deposit('diamond', 40).reached('STRONG')
  const listen = { host: '127.0.0.1', port: c.node.identity.port }
  await Promise.all([stopWithoutReport(c.node), d.stop()])
  t.match(
    await until(async () => {
      const ran = await a.run(['members', 'retire', 'd'])
      return ran.stdout.includes('is retired') && ran
    }),
    { exitCode: 75, stdout: /waits for c/, stderr: /process of d is only frozen.*exists twice/ },
  )
  t.match(await finding(b, 'rights', /items are out of reach, because their rights lie/), {
    message: /^40 items are out of reach.* d from before/,
    remedy: /once (b, )?c can/,
  })
  await mesh.start('c', { listen, raft: RAFT })
  await until(async () => (await a.run(['members', 'retire', 'd'])).exitCode, { is: 0 })
  t.equal((await a.node.storage('vault').take('diamond', 40)).amount, 40n)
  await healthy(b)
})

t.test('a server that joins inherits the settings, and one that differs is named', async (t) => {
  const mesh = new LoopbackMesh(t)
  const settings = { itemNamespace: 'mygame', itemScales: { coins: 2 }, tiersAbove: 8 }
  const a = await serve(await mesh.start('a', { found: true, raft: RAFT, ...settings }))
  const invite = async () => (await a.node.invites.create({ timeoutMs: 60_000 })).token
  const root = await temporaryDirectory(t)
  const joining = new RunningHere(t, ['join', await invite(), '--server', 'b', '--json', '-d', root])
  await joining.next()
  t.match(JSON.parse(readFileSync(`${root}/config.json`, 'utf8')), {
    item_namespace: 'mygame',
    item_scales: { 'mygame:coins': 2 },
    tiers_above: 8,
  })
  await until(() => a.node.raft.view()?.peers.length, { is: 2 })
  await healthy(a)

  const directory = `${mesh.directory}/c`
  const { secretFile, peers, ...redeemed } = await redeemInvite({
    token: await invite(),
    serverId: 'c',
    directory,
  })
  t.match(redeemed, { itemNamespace: 'mygame', itemScales: { 'mygame:coins': 2 }, tiersAbove: 8 })
  const warnings: string[] = []
  const logger = { ...silentLogger, warn: (_: object, text: string) => void warnings.push(text) }
  const c = await mesh.start('c', { ...redeemed, peers, raft: RAFT, logger, itemNamespace: 'minecraft' })
  await c.ready
  const skew = 'item_namespace must be equal on all servers, but is "mygame" on a, b; "minecraft" on c'
  t.same(
    warnings.filter((text) => /must be equal/.test(text)),
    [skew],
  )
  t.equal(c.item('stone').text, 'minecraft:stone', 'it keeps its own setting')
  t.match(await finding(a, 'settings'), { message: skew })
})

t.test('refusals expire, and a thousand peers do not fill the log', async (t) => {
  let nowMs = 0
  const log = new RefusalLog({ monotonicMs: () => nowMs, wallMs: () => nowMs })
  const refusal = { serverId: '', by: 'remote', reason: 'wrong-secret', detail: '' } as const
  for (let port = 0; port < 1_000; port++) log.note({ ...refusal, dialled: `ws://host:${port}` })
  log.note({ ...refusal, dialled: 'ws://busy:1', reason: 'duplicate-link' })
  t.equal(log.current().length, 32)
  t.equal(log.current().at(-1)?.dialled, 'ws://host:999')
  nowMs = 61_000
  t.same(log.current(), [])
})
