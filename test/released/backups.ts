import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { ItemCounts, MeshNode } from '../../src/index.js'
import { IDENTITY_FILE } from '../../src/save-stores/identity/place.js'
import { until } from '../until.js'
import { logIn } from './players.js'
import { type Build, importFrom } from './releases.js'
import { LOOPBACK, PATIENT, Servers } from './servers.js'

const DIAMOND = 'minecraft:diamond'

/**
 * Backs up `hub` while a player is online on `mine`, who goes on moving items afterwards. Today's command then restores
 * the mesh and the saves, and every item is where it was at the backup.
 */
async function backUpAndRestore(
  t: Test,
  builds: { hub: Build; mine: Build; command: Build },
  today: Build,
): Promise<void> {
  const servers = new Servers(t)
  const pathOf = (name: string) => join(servers.directory, name)
  const hub = await servers.start(builds.hub, 'hub', {
    found: true,
    listen: LOOPBACK,
    keeper: true,
    ledger: {},
  })
  const mine = await servers.start(builds.mine, 'mine', { peers: [hub.address], role: 'member', ledger: {} })
  await mine.ready
  const stores = builds.mine.library.folderSaves(pathOf('players'), { keepEarlier: {} })
  await (await logIn(builds.mine, mine, stores, 'ann', { [DIAMOND]: 64 })).close()
  const vault = (await logIn(builds.mine, mine, stores, 'ann', {})).storage('vault')
  vault.insert(DIAMOND, 10)
  const { serveAdmin } = await importFrom<typeof import('../../src/admin.js')>(builds.hub.folder, 'admin.js')
  const admin = await serveAdmin(hub)
  const created = await servers.command(
    builds.command,
    'backup',
    'create',
    'backup',
    '--saves',
    'players',
    '-d',
    'hub',
  )
  t.match(created, /^consistent/m)
  vault.insert(DIAMOND, 20)
  await admin.close()
  await servers.stop()
  for (const name of ['hub', 'players']) rmSync(pathOf(name), { recursive: true })

  await servers.command(today, 'backup', 'verify', 'backup')
  await servers.command(
    today,
    'backup',
    'restore',
    'backup',
    '--whole-mesh',
    '--saves',
    'players',
    '--yes',
    '-d',
    'hub',
  )
  const restored = await servers.start(today, 'hub', { listen: LOOPBACK })
  await restored.ready
  // The stores of 0.6.0 have no identity, so the restore cannot vouch for their saves.
  if (!existsSync(join(pathOf('players'), IDENTITY_FILE)))
    await restored.saves.acceptances.acceptBeforeRestore(PATIENT)
  const items: ItemCounts = {}
  const restoredStores = today.library.folderSaves(pathOf('players'))
  const session = await logIn(today, restored, restoredStores, 'ann', items)
  t.same(items, { [DIAMOND]: 54 })
  t.equal((await session.storage('vault').take(DIAMOND, 64, PATIENT)).amount, 10n)
  t.equal((await restoredStores.earlier('ann')).length, 1, 'the earlier save is back too')
}

export function checkBackupWithSaves(t: Test, release: Build, today: Build): Promise<void> {
  return backUpAndRestore(t, { hub: release, mine: release, command: release }, today)
}

export function checkBackupOfRelease(t: Test, release: Build, today: Build): Promise<void> {
  return backUpAndRestore(t, { hub: release, mine: release, command: today }, today)
}

export function checkBackupByRelease(t: Test, release: Build, today: Build): Promise<void> {
  return backUpAndRestore(t, { hub: today, mine: release, command: release }, today)
}

export function checkMixedHold(t: Test, release: Build, today: Build): Promise<void> {
  return backUpAndRestore(t, { hub: today, mine: release, command: today }, today)
}

/** A server of the release has joined after today's backup. The restored mesh refuses it, and admits it once it has begun anew. */
export async function checkLaterServer(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const lost = await servers.start(today, 'hub', { found: true, listen: LOOPBACK })
  await lost.storages.create({ id: 'vault' }, PATIENT)
  await lost.storage('vault').deposit(DIAMOND, 100).durable
  await (await importFrom<typeof import('../../src/admin.js')>(today.folder, 'admin.js')).serveAdmin(lost)
  await servers.command(today, 'backup', 'create', 'backup', '-d', 'hub')
  const startMatch = (hub: MeshNode) =>
    servers.start(release, 'match', { peers: [hub.address], role: 'member' })
  const match = await startMatch(lost)
  await match.ready
  await match.storage('vault').deposit(DIAMOND, 7).reached('STRONG', PATIENT)
  await servers.stop()
  rmSync(join(servers.directory, 'hub'), { recursive: true })

  await servers.command(today, 'backup', 'restore', 'backup', '--whole-mesh', '--yes', '-d', 'hub')
  const hub = await servers.start(today, 'hub', { listen: LOOPBACK })
  const refused = await startMatch(hub)
  await t.rejects(refused.ready, { code: 'SERVER_RETIRED' })
  await refused.stop()
  const anew = await startMatch(hub)
  await anew.ready
  const vault = anew.storage('vault')
  t.equal(vault.quantity(DIAMOND), 100n)
  // The restored server reclaims the rights of its former incarnation shortly after its start.
  await until(async () => (await vault.take(DIAMOND, 200, PATIENT)).amount, { is: 100n })
}
