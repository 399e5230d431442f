import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { ItemCounts, LentSaves, MeshNode } from '../../src/index.js'
import { until } from '../until.js'
import { logIn } from './players.js'
import { type Build, importFrom } from './releases.js'
import { anchorAt, LOOPBACK, PATIENT, Servers } from './servers.js'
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

/** A keeper of the release searches and rolls back a part of today's sum, and the release refuses the file that holds it. */
export async function checkSummedLines(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const old = await servers.start(release, 'keeper', {
    found: true,
    listen: LOOPBACK,
    keeper: true,
    ledger: {},
  })
  const options = { peers: [old.address], role: 'member' as const, ledger: {} }
  const mine = await servers.start(today, 'mine', { ...options, batchContainers: true })
  await mine.ready
  const place = { world: 'overworld', position: { x: 0, y: 65, z: 0 } }
  const { id: anchor } = await anchorAt(mine, 'vault', 0)
  await mine.containerTransfers.create({ ...place, anchor, direction: 'input', rate: 64 }, PATIENT)
  const items: ItemCounts = {}
  const { inventory, ...saved } = today.library.plainInventory(items)
  const store = today.library.memorySaves().of('chunk')
  const session = await mine.saves.open(
    { world: 'chunk' },
    { ...store, ...saved, inventory: new Map([['hopper', inventory]]) },
  )
  const attached = mine.containers.attach(inventory, { ...place, session })
  for (const amount of [1, 2, 4]) {
    items[DIAMOND] = amount
    attached.wake()
    await until(() => !items[DIAMOND])
  }
  await session.close()
  await mine.storage('vault').deposit(SWORD, 1, { by: 'stéve' }).durable

  const linesOf = async (node: MeshNode, by: string) =>
    (await node.ledger.search({ by, ...PATIENT })).entries.filter((entry) => entry.type !== 'gap')
  await until(async () => (await linesOf(old, 'hopper')).length, { is: 3 })
  const lines = await linesOf(old, 'hopper')
  t.same(
    lines.map(({ amount }) => amount),
    [1n, 2n, 4n],
  )
  type Module = typeof import('../../src/node/rollback/rollbacks.js')
  const { Rollbacks } = await importFrom<Module>(release.folder, 'node/rollback/rollbacks.js')
  const range = { by: 'hopper', sinceMs: lines[1]!.timeMs, untilMs: lines[2]!.timeMs }
  await until(() => old.storage('vault').quantity(DIAMOND) === 7n)
  await (await new Rollbacks(old).draft(range, PATIENT)).run(PATIENT)
  t.equal(old.storage('vault').quantity(DIAMOND), 5n)

  await mine.stop()
  t.match(
    await linesOf(old, 'stéve'),
    [{ item: SWORD }],
    'the keeper has copied the line that follows the sum',
  )
  await t.rejects(servers.start(release, 'mine', options), { code: 'JOURNAL_FORMAT_UNKNOWN', version: 3 })
  const directory = join(servers.directory, 'mine')
  for (const name of readdirSync(directory))
    if (/^ledger-(?!copies)/.test(name)) rmSync(join(directory, name))
  const back = await servers.start(release, 'mine', options)
  t.equal(back.storage('vault').quantity(SWORD), 1n, 'without the ledger, it opens the directory')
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
  const { undo } = await hub.players.restore('stéve', { to: kept[1]!.id, saves, ...PATIENT })
  const after: ItemCounts = {}
  await (await logIn(today, hub, store, 'stéve', after)).close()
  t.same(after, { [DIAMOND]: 54, [SWORD]: 1 })
  t.ok(
    (await oldStores.earlier('stéve')).some(({ id }) => id === undo),
    "the release reads today's copies",
  )

  const doomed: ItemCounts = {}
  const last = await logIn(today, hub, store, 'stéve', doomed)
  last.storage('vault').insert(DIAMOND, 1)
  last.keepCopy('before a death')
  last.storage('vault').insert(DIAMOND, 2)
  delete doomed[SWORD]
  await last.close()
  const requested = await until(async () => (await store.earlier('stéve')).find(({ keptFor }) => keptFor))
  await servers.stop()

  const back = await servers.start(release, 'hub', options)
  await back.ready
  const lent: LentSaves = {
    store: oldStores,
    open: (_, lent) => logIn(release, back, oldStores, 'stéve', {}, lent),
  }
  const { changes } = await back.players.restore('stéve', { to: requested!.id, saves: lent, ...PATIENT })
  t.match(changes, [{ item: SWORD, amount: 1n }], 'the release restores a copy that a game has asked for')
  await servers.stop()

  // Thinning meets the copies of both versions.
  const tight = storesOf(today, { keepEarlier: { most: 4 } })
  await tight.keepBeforeRestore('stéve', { ...requested!, timeMs: Date.now() })
  const thinned = await tight.earlier('stéve')
  t.strictSame([thinned.length, thinned.some(({ id }) => id === kept[1]!.id)], [4, true])
}
