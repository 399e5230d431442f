import { rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { MeshNode } from '../../src/index.js'
import { until } from '../until.js'
import { type Build, importFrom } from './releases.js'
import { LOOPBACK, listenAgain, PATIENT, Servers } from './servers.js'

const DIAMOND = 'minecraft:diamond'
const FOUNDER = { found: true, listen: LOOPBACK }

/** Starts a member that has deposited `amount` diamonds, and so holds their rights. */
async function depositor(
  servers: Servers,
  build: Build,
  hub: MeshNode,
  name: string,
  amount: number,
): Promise<MeshNode> {
  const node = await servers.start(build, name, { peers: [hub.address], role: 'member' })
  await node.ready
  await node.storage('vault').deposit(DIAMOND, amount).reached('QUORUM', PATIENT)
  return node
}

const takeAll = (node: MeshNode, amount: number) =>
  until(
    () =>
      node
        .storage('vault')
        .withdraw(DIAMOND, amount, { mode: 'backed' })
        .catch(() => undefined),
    { what: `all ${amount} diamonds can be taken` },
  )

/** The call is refused until the server counts as dead. */
export const retireLost = (node: MeshNode) =>
  until(() =>
    node.members.retire(['lost']).then(
      () => true,
      () => false,
    ),
  )

/** The release has fenced a lost server and collected one report, while it waited for a stopped member. */
export async function checkOpenRetirement(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const old = await servers.start(release, 'hub', FOUNDER)
  const weekend = await depositor(servers, release, old, 'weekend', 1)
  const lost = await depositor(servers, release, old, 'lost', 10)
  await weekend.stop()
  await lost.stop()
  await retireLost(old)
  await until(() => old.status().retiring, {
    is: [{ serverId: 'lost', phase: 'fenced', waitsFor: ['weekend'] }],
  })
  const listen = listenAgain(old)
  await servers.stop()

  const hub = await servers.start(today, 'hub', { ...FOUNDER, listen })
  await until(() => hub.status().retiring.length > 0)
  await servers.start(today, 'weekend', { peers: [hub.address], role: 'member' })
  await until(() => hub.status().retiring, { is: [] })
  await takeAll(hub, 11)
  t.equal(hub.storage('vault').quantity(DIAMOND), 0n)
}

/** A server of the release retires a lost one without today's stopped member, whose standing report counts. */
export async function checkStandingReport(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const old = await servers.start(release, 'hub', FOUNDER)
  const standing = { peers: [old.address], role: 'member', standingReport: true } as const
  const first = await depositor(servers, today, old, 'a-first', 100)
  const weekend = await servers.start(today, 'weekend', standing)
  await weekend.ready
  const lost = await depositor(servers, release, old, 'lost', 10)
  await until(() => weekend.storage('vault').quantity(DIAMOND), { is: 110n })
  await weekend.stop()
  await lost.stop()
  await retireLost(old)
  await takeAll(first, 110)

  const back = await servers.start(today, 'weekend', standing)
  await back.ready
  for (const node of [old, back]) await until(() => node.storage('vault').quantity(DIAMOND), { is: 0n })
  t.equal((await old.audit.mesh(PATIENT)).outcome, 'balanced')
}

/** A member of the release has stopped with a standing report, so the upgraded mesh takes a lost server's items over without it. */
export async function checkReportLeft(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const old = await servers.start(release, 'hub', FOUNDER)
  const standing = { peers: [old.address], role: 'member', standingReport: true } as const
  const weekend = await servers.start(release, 'weekend', standing)
  await weekend.ready
  await depositor(servers, release, old, 'mine', 1)
  const lost = await depositor(servers, release, old, 'lost', 10)
  await until(() => weekend.storage('vault').quantity(DIAMOND), { is: 11n })
  await weekend.stop()
  await lost.stop()
  const listen = listenAgain(old)
  await servers.stop()

  const hub = await servers.start(today, 'hub', { ...FOUNDER, listen })
  await servers.start(today, 'mine', { peers: [hub.address], role: 'member' })
  await retireLost(hub)
  await takeAll(hub, 11)
  const back = await servers.start(today, 'weekend', standing)
  await back.ready
  await until(() => back.storage('vault').quantity(DIAMOND), { is: 0n })
  t.equal((await hub.audit.mesh(PATIENT)).outcome, 'balanced')
}

/** Today's command restores a whole mesh from a backup that the release has made. */
export async function checkBackup(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const silo = (build: Build, ...words: string[]) =>
    servers.command(build, 'backup', ...words, '--data-dir', 'hub')
  const old = await servers.start(release, 'hub', FOUNDER)
  await old.storage('vault').deposit(DIAMOND, 1).durable
  await depositor(servers, release, old, 'mine', 10)
  const { serveAdmin } = await importFrom<typeof import('../../src/admin.js')>(release.folder, 'admin.js')
  const admin = await serveAdmin(old)
  await silo(release, 'create', 'backup')
  await admin.close()
  await servers.stop()
  rmSync(join(servers.directory, 'hub'), { recursive: true })

  await silo(today, 'restore', 'backup', '--whole-mesh', '--yes')
  const hub = await servers.start(today, 'hub', { listen: LOOPBACK })
  await takeAll(hub, 11)
  t.equal(hub.storage('vault').quantity(DIAMOND), 0n)
}
