import t, { type Test } from 'tap'
import {
  ConfigError,
  type ItemCounts,
  type MeshNode,
  memorySaves,
  plainInventory,
  type SaveEnvelope,
  type SessionOptions,
} from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { linkedSaves, memoryTable } from '../../../src/save-stores/memory-saves.js'
import { TestMesh } from '../../../src/testing.js'
import { warningsOf } from '../carrier.js'

const GEM = 'game:gem'
type Options = Partial<SessionOptions<ItemCounts>>

/** A game that opens its sessions by hand, and lends nothing. The mule banks ten gems that no save of his has. */
async function cheated(t: Test, ofMule: Options = {}) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const start = async (name: string) => {
    const node = await mesh.start(name, { logger: warningsOf().logger })
    await mesh.pass(5_000)
    return node
  }
  const [town, zone] = [await start('town'), await start('zone')]
  const players = memorySaves()
  const logIn = async (node: MeshNode, player: string, options: Options = {}) => {
    const items: ItemCounts = {}
    const opening = node.saves.open(
      { player },
      { ...players.of(player), ...plainInventory(items), ...options },
    )
    return { items, session: await mesh.passUntil(opening) }
  }
  const mule = await logIn(zone, 'mule', ofMule)
  mule.items[GEM] = 10
  mule.session.storage('guild').insert(GEM, 10)
  mule.items['game:luck'] = Number.NaN
  await mesh.pass(500)
  const restart = () => {
    mesh.crash('zone')
    return start('zone')
  }
  const banked = () => town.storage('guild').quantity(GEM)
  return { banked, logIn, mesh, mule, players, restart, town, zone }
}

t.test('a session by hand withholds, ends although it has onSaveFailed, and is undone', async (t) => {
  const { banked, mesh, mule, town, zone } = await cheated(t, { onSaveFailed() {} })
  t.equal((await mesh.passUntil(town.storage('guild').take(GEM, 10))).amount, 0n)
  t.equal(banked(), 10n)
  await mesh.pass(20_000)
  t.match(mule.session.signal.reason, { code: 'SAVE_STATE_REFUSED' })
  t.same([banked(), zone.saves.unreconciled()], [0n, []])
})

t.test("a store of the game's own is lent for the save that it has opened", async (t) => {
  const own = memorySaves().of('any id')
  const { banked, mesh } = await cheated(t, { read: (context) => own.read(context), write: own.write })
  await mesh.pass(20_000)
  t.equal(banked(), 0n)
})

t.test("after a crash, anybody's login lends the store, and the save keeps its version", async (t) => {
  const { banked, logIn, mesh, players, restart } = await cheated(t, { version: 3 })
  const before = (await players.of('mule').read<SaveEnvelope<ItemCounts>>())!
  const zone = await restart()
  await mesh.pass(30_000)
  t.equal(banked(), 10n, 'nothing is undone without reading the save')
  await logIn(zone, 'ann')
  await mesh.pass(5_000)
  t.equal(banked(), 0n)
  const after = (await players.of('mule').read<SaveEnvelope<ItemCounts>>())!
  t.strictSame([after.state.state, after.state.gameVersion], [before.state.state, 3])
  t.match(after.mark, /:closed:/)
})

t.test('a correction that such a session cannot make stays a debt', async (t) => {
  const { logIn, mesh, restart, town } = await cheated(t)
  const zone = await restart()
  await mesh.passUntil(zone.saves.settle({ player: 'mule' }))
  await logIn(zone, 'ann')
  await mesh.pass(5_000)
  const { session } = await logIn(town, 'mule')
  t.match(session.debts, [{ text: GEM, amount: -10n }])
})

t.test('another save of the same player is not taken for the one that lacks the moves', async (t) => {
  const { banked, logIn, mesh, players, restart, zone } = await cheated(t)
  await mesh.passUntil((await logIn(zone, 'ann')).session.close())
  const second = await logIn(zone, 'ann', players.of('ann/2'))
  second.items[GEM] = 5
  second.session.storage('guild').insert(GEM, 5)
  second.items['game:luck'] = Number.NaN
  await mesh.pass(500)
  const restarted = await restart()
  await logIn(restarted, 'bob')
  await mesh.pass(5_000)
  t.equal(banked(), 5n, "only the mule's insertion is undone")
  await logIn(restarted, 'ann', players.of('ann/2'))
  await mesh.pass(1_000)
  t.equal(banked(), 0n)
})

t.test("a game's open that does not know a save gives way to the lent store", async (t) => {
  const { banked, logIn, mesh, restart } = await cheated(t)
  const zone = await restart()
  zone.saves.reconciler.lend(() => Promise.reject(new ConfigError('the game describes no such save')))
  await logIn(zone, 'ann')
  await mesh.pass(40_000)
  t.equal(banked(), 0n)
})

t.test('an insertion is freed if a crash has hidden the logout that stored it', async (t) => {
  const { logIn, mesh, players, restart, town, zone } = await cheated(t)
  const { write: store } = players.of('ann')
  const write: Options['write'] = (save, context) =>
    store(save, context).then(() => save.mark.includes(':closed:') && new Promise(() => {}))
  const ann = await logIn(zone, 'ann', { write })
  await mesh.pass(100)
  ann.items[GEM] = 5
  ann.session.storage('guild').insert(GEM, 5)
  ann.session.close().catch(() => undefined)
  await mesh.pass(1_000)
  const restarted = await restart()
  await logIn(town, 'ann')
  await logIn(restarted, 'bob')
  await mesh.pass(5_000)
  t.equal((await mesh.passUntil(town.storage('guild').take(GEM, 15))).amount, 5n)
})

t.test('each store that a login has shown is searched, although the first is away', async (t) => {
  const { banked, logIn, mesh, restart } = await cheated(t)
  const zone = await restart()
  const other = memoryTable()
  let isAway = false
  const link = async <Result>(statement: () => Result) =>
    isAway ? Promise.reject(new Error('away')) : statement()
  await logIn(zone, 'bob', linkedSaves(other, link, {}).of('bob'))
  isAway = true
  await logIn(zone, 'ann')
  await mesh.pass(35_000)
  t.equal(banked(), 0n)
})

const unlent: Record<string, (saves: ReturnType<typeof memorySaves>) => Options> = {
  'whose read is wrapped': (saves) => ({ read: (context) => saves.of('ann').read(context) }),
  'that names its saves otherwise': (saves) => saves.of('realm/ann'),
}

for (const [what, optionsOf] of Object.entries(unlent))
  t.test(`a store ${what} is not searched for other saves, and doctor names the remedy`, async (t) => {
    const { banked, logIn, mesh, players, restart, town } = await cheated(t)
    const zone = await restart()
    await logIn(zone, 'ann', optionsOf(players))
    await mesh.passUntil(town.storage('guild').take(GEM, 10))
    await mesh.pass(5_000)
    t.equal(banked(), 10n)
    t.match(coreOf(zone).saves.insertionRelease.locked, [{ scope: 'player:mule', cause: /Load the save/ }])
  })
