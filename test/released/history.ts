import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { ItemCounts, LentSaves, MeshNode } from '../../src/index.js'
import { until } from '../until.js'
import { logIn } from './players.js'
import type { Build } from './releases.js'
import { LOOPBACK, PATIENT, Servers } from './servers.js'
import type { StoreKind } from './stored-saves.js'

const DIAMOND = 'minecraft:diamond'
const SWORD = 'minecraft:sword'

/** A server of the release has left for good, so only its keeper's copies tell what its players did. */
export async function checkKeptLines(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const asKeeper = { found: true, listen: LOOPBACK, keeper: true, ledger: {} }
  const linesOf = async (node: MeshNode) =>
    (await node.ledger.search({ by: 'stéve' })).entries.map((entry) =>
      entry.type === 'gap' ? 'gap' : `${entry.serverId} ${entry.type} ${entry.amount}`,
    )
  const old = await servers.start(release, 'keeper', asKeeper)
  const match = await servers.start(release, 'match', { peers: [old.address], role: 'member', ledger: {} })
  await match.ready
  for (const amount of [3, 4]) await match.storage('vault').deposit(DIAMOND, amount, { by: 'stéve' }).durable
  await match.stop({ depart: true })
  await until(async () => (await linesOf(old)).length, { is: 2 })
  await servers.stop()

  const keeper = await servers.start(today, 'keeper', asKeeper)
  await keeper.ready
  t.same(await linesOf(keeper), ['match deposit 3', 'match deposit 4'])
}

/** A search skips the finished files of a ledger by their digests, so it would miss lines if it misread one. */
export async function checkDigests(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const options = { found: true, ledger: { maxBytes: 512 * 1024 } }
  const players = Array.from({ length: 600 }, (_, index) => `player-${index}`)
  const old = await servers.start(release, 'hub', options)
  await old.ready
  for (const [index, by] of players.entries()) {
    const { durable } = old.storage(`vault-${index % 7}`).deposit(DIAMOND, index + 1, { by })
    if (index % 50 === 49) await durable
  }
  await servers.stop()
  const names = readdirSync(join(servers.directory, 'hub'), { recursive: true, encoding: 'utf8' })
  t.ok(names.filter((name) => name.endsWith('.digest')).length > 1, 'the release has written digests')

  const hub = await servers.start(today, 'hub', options)
  await hub.ready
  for (const index of [0, 299, 599])
    t.match((await hub.ledger.search({ by: players[index]! })).entries, [{ amount: BigInt(index + 1) }])
  t.equal((await hub.ledger.search({ storage: 'vault-6' })).entries.length, 85)
}

/** Today's support desk gives back a loss from the earlier saves and the ledger of the release, and adds copies of its own. */
export async function checkEarlierSaves(
  t: Test,
  kind: StoreKind,
  release: Build,
  today: Build,
): Promise<void> {
  const servers = new Servers(t)
  const storesOf = await kind.prepare(t, servers.directory)
  const options = { found: true, ledger: {} }
  const old = await servers.start(release, 'hub', options)
  await old.ready
  const oldStores = storesOf(release, { keepEarlier: {} })
  await (await logIn(release, old, oldStores, 'stéve', { [DIAMOND]: 64, [SWORD]: 1 })).close()
  const before: ItemCounts = {}
  const session = await logIn(release, old, oldStores, 'stéve', before)
  session.storage('vault').insert(DIAMOND, 10)
  delete before[SWORD]
  await session.close()
  await until(async () => (await oldStores.earlier('stéve')).length, { is: 2 })
  const kept = await oldStores.earlier('stéve')
  await servers.stop()

  const hub = await servers.start(today, 'hub', options)
  await hub.ready
  const store = storesOf(today, { keepEarlier: {} })
  t.strictSame(await store.earlier('stéve'), kept)
  const saves: LentSaves = { store, open: (_, lent) => logIn(today, hub, store, 'stéve', {}, lent) }
  const request = { to: kept[1]!.id, saves, ...PATIENT }
  await t.rejects(hub.players.restore('stéve', request), /all deals since have lines/)
  await hub.players.restore('stéve', { ...request, acceptDoubling: true })
  const after: ItemCounts = {}
  await (await logIn(today, hub, store, 'stéve', after)).close()
  t.same(after, { [DIAMOND]: 54, [SWORD]: 1 })

  const doomed: ItemCounts = {}
  const last = await logIn(today, hub, store, 'stéve', doomed)
  last.storage('vault').insert(DIAMOND, 1)
  last.keepCopy('before a death')
  last.storage('vault').insert(DIAMOND, 2)
  delete doomed[SWORD]
  await last.close()
  const requested = await until(async () => (await store.earlier('stéve')).find(({ keptFor }) => keptFor))
  await servers.stop()

  // Thinning meets the copies of both versions.
  const tight = storesOf(today, { keepEarlier: { most: 4 } })
  await tight.keepBeforeRestore('stéve', { ...requested!, timeMs: Date.now() })
  const thinned = await tight.earlier('stéve')
  t.strictSame([thinned.length, thinned.some(({ id }) => id === kept[1]!.id)], [4, true])
}
