/** A server of a release that is too old for today's mesh. */
import type { Test } from 'tap'
import { serveAdmin } from '../../src/admin.js'
import type { MeshNode } from '../../src/index.js'
import { until } from '../until.js'
import type { Service } from './backends.js'
import type { Build } from './releases.js'
import { LOOPBACK, listenAgain, PATIENT, Servers } from './servers.js'

const GEM = 'game:gem'
const QUICK = { heartbeatIntervalMs: 200 }
const UNREADY = {
  code: 'LINK_REFUSED',
  reason: 'unsupported-version',
  message: /old runs a release before 1\.0\.0/,
}

async function failuresOf(servers: Servers, today: Build, serverId: string): Promise<string[]> {
  const { findings } = await servers.doctor(today, serverId)
  return findings.flatMap(({ check, message, severity }) =>
    check === 'versions' && severity === 'failure' ? message : [],
  )
}

const gemsOn = (node: MeshNode) => () => node.storage('vault').quantity(GEM)

/** The older server dials today's. Both say why there is no link, and its upgrade ends that. */
export async function checkRefusal(t: Test, older: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const hub = await servers.start(today, 'hub', { found: true, listen: LOOPBACK })
  await hub.ready
  await serveAdmin(hub)
  const old = await servers.start(older, 'old', { peers: [hub.address] })
  await t.resolveMatch(new Promise((resolve) => old.on('linkRefused', resolve)), {
    peer: 'hub',
    reason: 'unsupported-version',
    detail: UNREADY.message,
  })
  await old.storage('vault').deposit(GEM, 5).durable
  t.match(await failuresOf(servers, today, 'hub'), [/^old runs .* its link has just been refused/])
  await old.stop()

  await (await servers.start(today, 'old', { peers: [hub.address] })).ready
  await until(gemsOn(hub), { is: 5n })
  t.same(await failuresOf(servers, today, 'hub'), [])
}

/** The older server only dials, and knows only a server of the release in between. */
export async function checkRelayed(t: Test, older: Build, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const hub = await servers.start(release, 'hub', { ...QUICK, found: true, listen: LOOPBACK })
  const member = { ...QUICK, peers: [hub.address], role: 'member' as const }
  const mine = await servers.start(today, 'mine', member)
  await mine.ready
  await serveAdmin(mine)
  const old = await servers.start(older, 'old', member)
  await old.ready
  old.storage('vault').deposit(GEM, 5)
  await until(gemsOn(mine), { is: 5n, what: 'its cells are merged' })
  await until(async () => (await failuresOf(servers, today, 'mine')).length)
  t.match(await failuresOf(servers, today, 'mine'), [/^old runs .* it is heard through other servers/])
  const late = await servers.start(today, 'late', member)
  await t.rejects(late.ready, UNREADY)

  await old.stop()
  await until(() => late.status().standing, { is: 'ready', what: 'a stopped member holds nobody up' })
  t.match(
    mine.members.list().find(({ serverId }) => serverId === 'old'),
    { version: older.name },
  )
  t.same(await failuresOf(servers, today, 'mine'), [], 'its member cell alone is no failure')
}

/** The link over the backend is refused, but the older server still writes its rows. */
export async function checkOverBackend(t: Test, service: Service, older: Build, today: Build): Promise<void> {
  const { backend } = service
  const servers = new Servers(t)
  try {
    const mine = await servers.start(today, 'mine', { backend })
    await mine.ready
    await serveAdmin(mine)
    const old = await servers.start(older, 'old', { backend })
    old.storage('vault').deposit(GEM, 5)
    await until(gemsOn(mine), { is: 5n, what: 'its cells are merged' })
    await until(async () => (await failuresOf(servers, today, 'mine')).length)
    t.match(await failuresOf(servers, today, 'mine'), [/^old runs a release before/])
  } finally {
    await servers.stop()
    await service.clean()
  }
}

/** All servers stop, and the first that is upgraded meets one that has been started again by mistake. */
export async function checkStraggler(t: Test, older: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const first = await servers.start(older, 'old', { found: true, listen: LOOPBACK })
  const [peers, founder] = [[first.address], { found: true, listen: listenAgain(first) }]
  const second = await servers.start(older, 'mine', { peers })
  await second.ready
  await second.storage('vault').deposit(GEM, 5).reached('STRONG', PATIENT)
  await servers.stop()

  const old = await servers.start(older, 'old', founder)
  const mine = await servers.start(today, 'mine', { peers })
  await t.rejects(mine.ready, UNREADY)
  await old.stop()
  const upgraded = await servers.start(today, 'old', founder)
  await until(() => mine.status().standing, { is: 'ready' })
  t.equal((await upgraded.storage('vault').take(GEM, 64, PATIENT)).amount, 5n)
}
