/** What a description and a login can say about versions, second logins and the places of items. */

import { join } from 'node:path'
import t, { type Test } from 'tap'
import * as errors from '../../src/base/model/errors.js'
import * as root from '../../src/index.js'
import { folderSaves, plainInventory } from '../../src/index.js'
import { gameVersionOf, takeOverFactsOf, unwrapState } from '../../src/saves/core/save-envelope.js'
import * as entry from '../../src/server.js'
import {
  type InventoryChange,
  type ItemCounts,
  type SaveDescription,
  type SlotMapping,
  slotContainer,
} from '../../src/server.js'
import { TestMesh } from '../../src/testing.js'
import { until } from '../until.js'

function network(t: Test) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const alerts: string[] = []
  const note = (_: object, message: string) => void alerts.push(message)
  const logger = { debug() {}, info() {}, warn: note, error: note }
  const until = <Value>(promise: Promise<Value>) => mesh.passUntil(promise, { timeoutMs: 120_000 })
  async function start<State>(name: string, player: SaveDescription<State>) {
    const server = await mesh.startServer(name, { player, chunk: player, logger })
    await until(server.node.ready)
    return server
  }
  return { alerts, mesh, start, until }
}

type Bags = Record<string, ItemCounts>
const BAGS: SaveDescription<Bags> = {
  create: () => ({ bag: { 'game:coin': 9 } }),
  inventories: (bags) => bags,
}
const OLDER: SaveDescription<Bags> = { ...BAGS, revive: ({ bag }) => ({ bag }) }
const NEWER: SaveDescription<Bags> = { ...BAGS, version: 2, revive: (saved) => ({ pouch: {}, ...saved }) }

t.test('a save of a later version is refused, by logins and by the support desk', async (t) => {
  const { start, until } = network(t)
  const [older, newer] = [await start('older', OLDER), await start('newer', NEWER)]
  await until(older.logIn('ann'))
  t.notOk(JSON.stringify(await older.players.of('ann').read()).includes('gameVersion'))
  const { session, state } = await until(newer.logIn('ann'))
  state.pouch!['game:gem'] = 5
  const refusal = { code: 'SAVE_TOO_NEW', version: 2, message: /acceptUpToVersion: 2/ }
  await t.rejects(until(older.logIn('ann')), refusal)
  t.notOk(session.signal.aborted, 'the refused login has ended no session')
  await until(session.close())

  const { node, saves } = older
  const [earlier] = await until(older.players.earlier('ann'))
  await t.rejects(until(node.players.restore('ann', { to: earlier!.id, saves })), refusal)
  await t.rejects(
    until(node.players.give('ann', { item: 'game:gem', storage: 'gifts', amount: 1, saves })),
    refusal,
  )
  await t.rejects(until(node.holders('game:gem', { saves })), refusal)
  t.equal((await until(newer.node.holders('game:gem', { saves: newer.saves }))).total, 5n)
  await until((await until(newer.loadChunk('0,0'))).session.close())
  await t.rejects(until(older.loadChunk('0,0')), refusal)
})

t.test('an older build restores no unique item that a newer save may hold', async (t) => {
  const { mesh, start, until } = network(t)
  const unique = { identityComponent: 'serial' }
  const older = await start('older', { ...OLDER, ...unique })
  const newer = await start('newer', { ...NEWER, ...unique })
  const sword = older.node.item({ id: 'game:sword', components: { serial: 1 } }).text
  const [ann, bob] = [await until(older.logIn('ann')), await until(newer.logIn('bob'))]
  ann.state.bag![sword] = 1
  ann.session.keepCopy('a death')
  await mesh.pass(1_000)
  delete ann.state.bag![sword]
  bob.state.bag![sword] = 1
  await until(Promise.all([ann.session.close(), bob.session.close()]))
  const to = (await until(older.players.earlier('ann'))).find(({ keptFor }) => keptFor)!.id
  await t.rejects(until(older.node.players.restore('ann', { to, saves: older.saves })), {
    code: 'SAVE_TOO_NEW',
  })
})

t.test('an owner who takes a release back accepts its saves, and no later ones', async (t) => {
  const { start, until } = network(t)
  const [newer, newest] = [await start('newer', NEWER), await start('newest', { ...NEWER, version: 3 })]
  const back = await start('back', { ...OLDER, acceptUpToVersion: 2 })
  await until(Promise.all([newer.logIn('ann'), newest.logIn('bob')]))
  t.strictSame((await until(back.logIn('ann'))).state, { bag: { 'game:coin': 9 } })
  t.match(await back.players.of('ann').read(), { state: { siloMeshSave: 1, gameVersion: undefined } })
  await t.rejects(until(back.logIn('bob')), { code: 'SAVE_TOO_NEW' })
  await t.rejects(start('odd', { ...BAGS, version: '1.2' as never }), {
    code: 'CONFIG_INVALID',
    message: /version must be a whole/,
  })
})

t.test('a take-over carries its mark in a save with a version', async (t) => {
  const { mesh, start, until } = network(t)
  const [newer, older] = [await start('newer', NEWER), await start('older', OLDER)]
  const before = await until(older.logIn('ann'))
  mesh.cutDatabase('older')
  before.session.storage('vault', { by: 'bag' }).insert('game:coin', 4)
  await mesh.pass(500)
  mesh.crash('older')
  mesh.heal()
  await until((await until(newer.logIn('ann'))).session.close())
  const { state: stored } = (await newer.players.of('ann').read<object>())!
  t.strictSame([gameVersionOf(stored), takeOverFactsOf(stored, 'player:ann').carried.length], [2, 1])
  t.throws(() => unwrapState({ ...stored, carried: ['altered'] }, 'player:ann'), { code: 'SAVE_DAMAGED' })
  await start('older', OLDER)
  const { state } = await until(newer.logIn('ann'))
  await mesh.pass(10_000)
  t.strictSame([state.bag, newer.node.storage('vault').quantity('game:coin')], [{ 'game:coin': 9 }, 0n])
})

t.test('an envelope of format 3 opens as it was first written', async (t) => {
  const stored = JSON.parse(
    '{"siloMeshSave":3,"gameVersion":7,"state":{"xp":1},"debts":[{"text":"game:coin","amount":"-2","by":"bag"}],"mayBeTakenOver":true}',
  )
  t.equal(gameVersionOf(stored), 7)
  t.strictSame(unwrapState(stored, 'player:ann'), {
    state: { xp: 1 },
    debts: [{ text: 'game:coin', amount: -2n, by: 'bag' }],
  })
  t.throws(() => unwrapState({ ...stored, gameVersion: 'x' }, 'player:ann'), { code: 'SAVE_DAMAGED' })
})

t.test(
  'refuseOnline spares a session anywhere, but neither an operator nor a crash keeps the player out',
  async (t) => {
    const { mesh, start, until } = network(t)
    const [one, two] = [await start('one', BAGS), await start('two', BAGS)]
    const logIn = (server: typeof one) => until(server.logIn('ann', { refuseOnline: true }))
    const { session } = await logIn(two)
    for (const server of [one, two]) await t.rejects(logIn(server), { code: 'SAVE_IN_USE', serverId: 'two' })
    t.notOk(session.signal.aborted)
    void session.close()
    await until((await logIn(one)).session.close())

    for (const { node, saves } of [one, two]) {
      const lent = await until(node.saves.lent.call(saves.open!, { player: 'ann' }))
      await until((await logIn(two)).session.close())
      t.ok(lent.signal.aborted)
    }
    await logIn(two)
    mesh.crash('two')
    t.strictSame((await logIn(one)).session.awaitedServers, ['two'])
  },
)

type Slot = { id: string; count: number; isLocked?: boolean }
type Hero = Record<'offer' | 'worn' | 'bag', (Slot | null)[]>
const slot = (id: string, count = 1): Slot => ({ id, count })
const SLOTS: SlotMapping<Slot> = {
  size: 2,
  read: ({ count, id }) => ({ item: `game:${id}`, amount: count }),
  make: ({ id }, count) => slot(id.slice('game:'.length), count),
  stackSize: ({ id }) => ({ coin: 99, removed: 0 })[id] ?? 1,
}

function heroWith(kit: Partial<Hero>, mapping = SLOTS): SaveDescription<Hero> {
  return {
    create: () => ({ offer: [], worn: [], bag: [], ...kit }),
    inventories: ({ bag, offer, worn }) => ({
      offer: slotContainer(offer, mapping),
      worn: slotContainer(worn, {
        ...mapping,
        size: 3,
        accepts: ({ id }, index) => id === ['helmet', 'sword', 'boots'][index],
      }),
      bag: slotContainer(bag, mapping),
    }),
    deliverTo: (_hero, _item, origin) => (origin === 'worn' ? ['worn', 'bag'] : ['bag']),
  }
}

t.test('restores and gifts go where the game wants them', async (t) => {
  const { mesh, start, until } = network(t)
  const server = await start('one', heroWith({ worn: [null, null, slot('boots')], offer: [slot('coin', 5)] }))
  const { node, players, saves } = server
  const { session, state } = await until(server.logIn('ann'))
  session.keepCopy('a death')
  Object.assign(state, { worn: [], offer: [] })
  await until(session.close())
  await mesh.pass(10_000)
  const to = (await until(players.earlier('ann'))).find(({ keptFor }) => keptFor)!.id
  await until(node.players.restore('ann', { to, saves }))
  node.storage('gifts').deposit('game:sword', 2)
  const gift = await until(
    node.players.give('ann', { item: 'game:sword', storage: 'gifts', amount: 2, saves }),
  )
  t.match(gift, { amount: 1n, shortfall: { reason: 'inventory-full', unaccepted: undefined } })
  t.strictSame((await until(server.logIn('ann'))).state, {
    offer: [],
    worn: [null, null, slot('boots')],
    bag: [slot('coin', 5), slot('sword')],
  })
})

t.test('the game hears of corrections, debts and hoppers, and not of its own moves', async (t) => {
  const { mesh, start, until } = network(t)
  const server = await start('one', heroWith({}))
  const heard: string[] = []
  const onInventoryChanged = (changes: readonly InventoryChange[]) =>
    heard.push(changes.map(({ amount, by, item }) => `${by} ${amount} ${item}`).join())
  const { session, state } = await until(server.logIn('ann', { onInventoryChanged }))
  session.correct([
    { text: 'game:boots', amount: 2n, by: 'worn' },
    { text: 'game:coin', amount: -5n, by: 'bag' },
  ])
  await Promise.resolve()
  t.strictSame(heard.splice(0), ['worn 1 game:boots,bag 1 game:boots'])
  state.offer.push(slot('coin', 8))
  await mesh.pass(2_000)
  session.storage('vault', { by: 'offer' }).insert('game:coin', 3)
  await mesh.pass(2_000)
  t.strictSame(heard.splice(0), ['offer -5 game:coin'])

  const place = { world: 'overworld', position: { x: 0, y: 0, z: 0 } }
  const anchor = await until(server.node.anchors.create({ storage: 'vault', ...place }))
  await until(server.node.containerTransfers.create({ anchor: anchor.id, ...place, direction: 'output' }))
  await until((await until(server.loadChunk('0,0', { onInventoryChanged }))).attach('bag', place))
  await mesh.pass(5_000)
  t.strictSame(heard, ['bag 3 game:coin'])
})

t.test('a wrong name in deliverTo is reported, and the items stay owed', async (t) => {
  const { alerts, start, until } = network(t)
  const server = await start('one', { ...heroWith({}), deliverTo: () => ['bga'] })
  const { session } = await until(server.logIn('ann'))
  session.correct([{ text: 'game:coin', amount: 5n, by: 'bag' }])
  t.match(session.debts, [{ amount: 5n }])
  t.match(alerts.join(), /deliverTo\(\) must return .*bga/)
})

t.test('a refused trade leaves slots and counts exactly as they were', async (t) => {
  const { start, until } = network(t)
  const bag = [slot('coin', 999), { ...slot('gem'), isLocked: true }]
  const games: SaveDescription<object>[] = [
    heroWith({ bag }),
    heroWith({ bag: bag.toReversed() }, { ...SLOTS, empty: 'remove' }),
    { ...BAGS, create: () => ({ bag: { 'game:coin': 999, 'game:gem': 1 } }), spaceFor: () => 0 },
  ]
  for (const [index, game] of games.entries()) {
    const server = await start(`s${index}`, game)
    server.node.storage('shop').deposit('game:sword', 2)
    const { session, state } = await until(server.logIn(`player${index}`))
    const before = structuredClone(state)
    const steps = [
      { item: 'game:coin', insert: 500 },
      { item: 'game:gem', insert: 1 },
      { item: 'game:sword', take: 2 },
    ]
    await t.rejects(until(session.storage('shop', { by: 'bag' }).trade(steps)), {
      code: 'TRADE_REFUSED',
      reason: 'inventory-full',
      unaccepted: false,
    })
    t.strictSame([state, session.debts], [before, []])
  }
})

t.test('an item that has no place is not blamed on a full bag', async (t) => {
  const { start, until } = network(t)
  const server = await start('one', heroWith({ worn: [slot('helmet')] }))
  const { session } = await until(server.logIn('ann'))
  for (const [by, item, unaccepted] of [
    ['bag', 'game:removed', true],
    ['worn', 'game:coin', true],
    ['worn', 'game:helmet', false],
  ] as const) {
    server.node.storage('vault').deposit(item, 1)
    const vault = session.storage('vault', { by })
    const message = unaccepted ? /does not accept/ : /space/
    t.match((await until(vault.take(item, 1))).shortfall, { message, unaccepted: unaccepted || undefined })
    await t.rejects(until(vault.trade([{ item, take: 1 }])), { message, unaccepted })
  }
})

t.test('insertAll reads each slot a few times, and leaves odd stacks', async (t) => {
  const { start, until } = network(t)
  let reads = 0
  const read = (each: Slot) => {
    reads += 1
    return SLOTS.read(each)
  }
  const odd = [slot('not an id'), slot('dust', 0.5)]
  const bag = [...odd, ...Array.from({ length: 600 }, (_, index) => slot(`gem${index % 500}`, 2))]
  const server = await start(
    'one',
    heroWith({ bag }, { ...SLOTS, read, size: Number.POSITIVE_INFINITY, empty: 'remove' }),
  )
  const { session, state } = await until(server.logIn('ann'))
  const bank = session.storage('bank', { by: 'bag' })
  reads = 0
  t.match(bank.insertAll(), { amount: 1_200n, shortfall: undefined })
  t.ok(reads <= 4 * bag.length, `${reads} reads`)
  t.strictSame([state.bag, bank.totals().kinds], [odd, 500])
})

t.test(
  'insertAll respects a capacity in every kind of container, and books nothing from a copy',
  async (t) => {
    const { start, until } = network(t)
    let extracts = 0
    const bag = [slot('coin', 7), slot('coin', 2), slot('gem', 4)]
    const server = await start('one', {
      create: () => ({ slots: bag, hooked: bag, copied: bag, counts: { 'game:coin': 9, 'game:gem': 4 } }),
      inventories: ({ copied, counts, hooked, slots }) => {
        const inner = slotContainer(hooked, SLOTS)
        const extract: typeof inner.extract = (item, most) => {
          extracts += 1
          return inner.extract(item, most)
        }
        return {
          slots: slotContainer(slots, SLOTS),
          hooked: { ...inner, extract },
          copied: slotContainer([...copied], SLOTS),
          counts,
        }
      },
    })
    const { session, state } = await until(server.logIn('ann'))
    for (const by of ['slots', 'hooked', 'counts']) {
      await until(server.node.storages.create({ id: by, capacity: { items: 10 } }))
      t.match(
        session.storage(by, { by }).insertAll(),
        { amount: 10n, shortfall: { reason: 'storage-full' } },
        by,
      )
    }
    t.throws(() => session.storage('bank', { by: 'copied' }).insertAll(), /contents\(\) went from 9 to 9/)
    const rest = [null, null, slot('gem', 3)]
    t.strictSame(state, { slots: rest, hooked: rest, copied: bag, counts: { 'game:coin': 0, 'game:gem': 3 } })
    t.strictSame([extracts, server.node.storage('bank').totals().items], [2, 0n])
  },
)

t.test('silo-mesh/server has every error, since a server has a whole node', async (t) => {
  t.strictSame(
    Object.keys(errors).filter((name) => name in root && !(name in entry)),
    [],
  )
})

t.test('a store beside that of the mesh, opened before the first login, locks nobody out', async (t) => {
  await using mesh = new TestMesh({ time: 'real' })
  const node = await mesh.start('lobby')
  const folder = t.testdir()
  const visit = async (player: string, store: string, options = {}) => {
    const save = { ...folderSaves(join(folder, store)).of(player), ...plainInventory({}), ...options }
    await (await node.saves.open({ player }, save)).close()
  }
  await until(() => node.raft.view()?.leader)
  await visit('alex', 'moved', { onlyMeshStore: false })
  await until(() => node.saves.stores.list().length > 0)
  await t.resolves(visit('steve', 'players'))
})
