import t, { type Test } from 'tap'
import {
  type ItemCounts,
  type ItemMap,
  memorySaves,
  PLAYER_OPTIONS,
  type PlainInventoryOptions,
  plainInventory,
} from '../../src/index.js'
import { wrapState } from '../../src/saves/core/save-envelope.js'
import { TestMesh, type TestNodeOptions } from '../../src/testing.js'

async function game(nodeOptions: TestNodeOptions = {}) {
  const mesh = new TestMesh()
  const node = await mesh.start('lobby', nodeOptions)
  const players = memorySaves()
  const logIn = (items: ItemCounts | ItemMap, options?: PlainInventoryOptions) =>
    mesh.passUntil(
      node.saves.open(
        { player: 'steve' },
        { ...players.of('steve'), ...PLAYER_OPTIONS, ...plainInventory(items, options) },
      ),
    )
  return { mesh, node, logIn, [Symbol.asyncDispose]: () => mesh.stop() }
}

t.test('a record or a map is changed in place, and its first content is given only once', async (t) => {
  for (const make of [
    (counts: ItemCounts) => counts,
    (counts: ItemCounts) => new Map(Object.entries(counts)),
  ]) {
    await using world = await game()
    const shown = (items: ReturnType<typeof make>) =>
      items instanceof Map ? Object.fromEntries(items) : items
    const first = make({ 'minecraft:diamond': 64, 'minecraft:bread': 1 })
    const vault = (await world.logIn(first)).storage('vault')
    t.strictSame([vault.insert('diamond', 24).amount, vault.insert('bread', 5).amount], [24n, 1n])
    t.strictSame(shown(first), { 'minecraft:diamond': 40, 'minecraft:bread': 0 })
    const second = make({ 'minecraft:diamond': 64, 'minecraft:bread': 1 })
    await world.mesh.passUntil((await world.logIn(second)).storage('vault').take('diamond', 4))
    t.strictSame(shown(second), { 'minecraft:diamond': 44, 'minecraft:bread': 0 })
  }
})

t.test("the game's own spellings work, in the node's namespace", async (t) => {
  await using world = await game({ itemNamespace: 'rpg' })
  const items = { sword: 2, 'rpg:sword': 1, 'minecraft:sword': 7, gem: 1, 'no item!{': 3 }
  const vault = (await world.logIn(items)).storage('vault')
  t.equal(vault.insert('sword', 9).amount, 3n)
  world.node.storage('vault').deposit('gem', 2)
  for (const item of ['gem', 'sword']) await world.mesh.passUntil(vault.take(item, 2))
  t.strictSame(items, { 'minecraft:sword': 7, gem: 3, 'no item!{': 3, sword: 2, 'rpg:sword': 0 })
})

t.test(
  "a copied container, and one that was used before the login, read the node's namespace too",
  async (t) => {
    await using world = await game({ itemNamespace: 'rpg' })
    const items = { sword: 2 }
    const plain = plainInventory(items)
    plain.inventory.insert(world.node.item('bread'), 1)
    const options = { ...memorySaves().of('ann'), ...plain, inventory: { ...plain.inventory } }
    const session = await world.mesh.passUntil(world.node.saves.open({ player: 'ann' }, options))
    t.equal(session.storage('vault').insert('sword', 2).amount, 2n)
    t.strictSame(items, { sword: 0, 'rpg:bread': 1 })
  },
)

t.test('spaceFor limits what arrives', async (t) => {
  await using world = await game()
  const items: ItemCounts = {}
  const session = await world.logIn(items, { spaceFor: ({ text }) => 10 - (items[text] ?? 0) })
  world.node.storage('vault').deposit('coal', 64)
  const { amount, shortfall } = await world.mesh.passUntil(session.storage('vault').take('coal', 64))
  t.strictSame([amount, shortfall?.reason], [10n, 'inventory-full'])
})

t.test('what is no record of counts is refused', async (t) => {
  for (const items of [undefined, [], Object.freeze({ coal: 1 })])
    t.throws(() => plainInventory(items as never), { code: 'INVALID_ARGUMENT' })
  const items = { coal: 1 }
  t.throws(() => plainInventory(items).apply({ bag: {}, xp: 3 } as never), { code: 'INVALID_ARGUMENT' })
  t.strictSame(items, { coal: 1 })
})

t.test('a renamed item leaves the inventory under any of its ids', async (t) => {
  await using world = await game()
  const { mesh, node } = world
  await mesh.passUntil(node.renames.create('chain', 'iron_chain'))
  const items = { 'minecraft:chain': 20, 'minecraft:iron_chain': 3 }
  const vault = (await world.logIn(items)).storage('vault')
  t.equal(vault.insert('iron_chain', 5).amount, 5n)
  t.strictSame(items, { 'minecraft:chain': 18, 'minecraft:iron_chain': 0 })
  const pay = (...amounts: number[]) =>
    mesh.passUntil(vault.trade(amounts.map((insert, at) => ({ item: at ? 'chain' : 'iron_chain', insert }))))
  await t.rejects(pay(10, 9), { code: 'TRADE_REFUSED', message: /has 18 of 19 / })
  await pay(10, 7)
  t.strictSame(
    [items, vault.quantity('iron_chain')],
    [{ 'minecraft:chain': 1, 'minecraft:iron_chain': 0 }, 22n],
  )
})

t.test('a count that is no number is never saved, so the player can log in again', async (t) => {
  await using world = await game()
  const items: ItemCounts = { 'minecraft:gold': 5 }
  const session = await world.logIn(items)
  Object.assign(items, { 'minecraft:gold': '7' })
  await t.rejects(world.mesh.passUntil(session.save()), { message: /"minecraft:gold" is of the type string/ })
  await world.mesh.passUntil(session.close().catch(() => undefined))
  const loaded = {}
  await world.logIn(loaded)
  t.strictSame(loaded, { 'minecraft:gold': 5 })
})

t.test('an insertion that the capacity cuts says so', async (t) => {
  await using world = await game()
  await world.mesh.passUntil(world.node.storages.create({ id: 'box', capacity: { items: 10 } }))
  const box = (await world.logIn({ 'minecraft:diamond': 64, 'minecraft:bread': 2 })).storage('box')
  const receipts = [box.insert('bread', 5), box.insert('diamond', 20), box.insert('diamond', 1)]
  t.strictSame(
    receipts.map(({ amount, shortfall }) => [amount, shortfall?.reason]),
    [
      [2n, undefined],
      [8n, 'storage-full'],
      [0n, 'storage-full'],
    ],
  )
})

t.test('a move that meets the limit of one move says so', async (t) => {
  await using world = await game()
  const { mesh, node } = world
  const most = BigInt(Number.MAX_SAFE_INTEGER)
  let coins = 0n
  const add = (change: number) => {
    coins += BigInt(change)
    return Math.abs(change)
  }
  const opening = node.saves.open(
    { player: 'ann' },
    {
      ...memorySaves().of('ann'),
      snapshot: () => String(coins),
      apply: () => undefined,
      inventory: {
        contents: () => [{ item: 'coin', amount: coins }],
        insert: (_, amount) => add(amount),
        extract: (_, amount) => add(-amount),
      },
    },
  )
  const bank = (await mesh.passUntil(opening)).storage('bank')
  node.storage('bank').deposit('coin', 4n * most)
  const receipts = []
  for (const limit of [most + 1n, Number.POSITIVE_INFINITY, most])
    receipts.push(await mesh.passUntil(bank.take('coin', limit)))
  receipts.push(bank.insert('coin', 2n * most), bank.insert('coin', most))
  t.strictSame(
    receipts.map(({ amount, shortfall }) => [amount, shortfall?.reason]),
    ['move-limit', 'move-limit', undefined, 'move-limit', undefined].map((reason) => [most, reason]),
  )
})

t.test('a result of spaceFor that is no number is blamed on spaceFor, and nothing moves', async (t) => {
  await using world = await game()
  const { mesh, node } = world
  const blame = { message: /^spaceFor\(\) returned NaN for minecraft:coin.*Infinity/ }
  node.storage('stash').deposit('coin', 100)
  let space = Number.NaN
  const items = {}
  const stash = (await world.logIn(items, { spaceFor: () => space })).storage('stash')
  await t.rejects(mesh.passUntil(stash.take('coin', 100)), blame)
  await t.rejects(mesh.passUntil(stash.trade([{ item: 'coin', take: 1 }])), blame)

  const inventory = { contents: () => [], extract: () => 0, insert: () => space, spaceFor: () => space }
  const own = { ...memorySaves().of('alex'), inventory, snapshot: () => ({}), apply: () => undefined }
  const session = await mesh.passUntil(node.saves.open({ player: 'alex' }, own))
  await t.rejects(mesh.passUntil(session.storage('stash').take('coin', 100)), blame)

  space = Number.POSITIVE_INFINITY
  await mesh.passUntil(stash.take('coin', 100))
  t.strictSame(items, { coin: 100 })
})

/** A session whose record has 2,000 kinds, and counts how often it is listed. */
async function withLargeBag(t: Test) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const counts = Object.fromEntries(Array.from({ length: 2_000 }, (_, at) => [`item_${at}`, 64]))
  const listings = { count: 0 }
  const watched = new Proxy(counts, {
    ownKeys(target) {
      listings.count += 1
      return Reflect.ownKeys(target)
    },
  })
  const player = { create: () => ({ bag: {} }), inventory: (hero: { bag: ItemCounts }) => hero.bag }
  const server = await mesh.startServer('lobby', { player })
  const { session, state } = await mesh.passUntil(server.logIn('ann'))
  state.bag = watched
  await mesh.passUntil(session.save())
  return { mesh, server, bag: watched, listings, vault: session.storage('vault') }
}

t.test('banking a large record kind by kind does not list it again and again', async (t) => {
  const { bag, listings, vault } = await withLargeBag(t)
  t.ok(listings.count > 0, 'a save lists it')
  listings.count = 0
  for (let at = 0; at < 2_000; at++) vault.insert(`item_${at}`, Number.POSITIVE_INFINITY)
  t.ok(listings.count <= 1, `it is listed ${listings.count} times`)
  t.same([vault.quantity('item_1999'), bag.item_1999], [64n, 0])
})

t.test('a large record still finds what the game has just added, under any name', async (t) => {
  const { bag, mesh, server, vault } = await withLargeBag(t)
  await mesh.passUntil(server.node.renames.create('grass', 'short_grass'))
  vault.insert('item_0', 1)
  Object.assign(bag, { gold: 1, 'minecraft:gold': 2, 'sword[b=1,a=2]': 4, grass: 8, short_grass: 16 })
  const moved = ['gold', 'sword[a=2,b=1]', 'short_grass'].map((item) => vault.insert(item, 64).amount)
  t.same(moved, [3n, 4n, 24n])
  await mesh.passUntil(vault.take('item_0', 1))
  t.same([bag.item_0, bag['minecraft:item_0']], [64, undefined])
})

t.test("a large record finds a second spelling that is the caller's own", async (t) => {
  const { bag, vault } = await withLargeBag(t)
  Object.assign(bag, { 'minecraft:sword[a=2,b=1]': 1, 'sword[b=1,a=2]': 4 })
  t.equal(vault.insert('sword[b=1,a=2]', Number.POSITIVE_INFINITY).amount, 5n)
})

t.test('many kinds that a save is owed arrive without a listing for each', async (t) => {
  await using mesh = new TestMesh()
  let listings = 0
  const watch = (bag: ItemCounts) =>
    new Proxy(bag, {
      ownKeys(target) {
        listings += 1
        return Reflect.ownKeys(target)
      },
    })
  const server = await mesh.startServer('lobby', {
    player: {
      create: () => ({ bag: {} as ItemCounts }),
      revive: (saved: { bag: ItemCounts }) => ({ bag: watch(saved.bag) }),
      inventory: (hero: { bag: ItemCounts }) => hero.bag,
    },
  })
  await mesh.passUntil((await mesh.passUntil(server.logIn('ann'))).session.close())
  const store = server.players.of('ann')
  const { mark } = (await mesh.passUntil(Promise.resolve(store.read({} as never))))!
  const owed = Array.from({ length: 1_000 }, (_, at) => `minecraft:item_${at}`)
  const debts = owed.map((text) => ({ text, amount: 2n, by: undefined }))
  const save = { mark, state: wrapState({ bag: {} }, debts, { carried: [], mayBeTakenOver: true }) }
  await mesh.passUntil(Promise.resolve(store.write(save as never, { replaces: mark } as never)))
  const { session, state } = await mesh.passUntil(server.logIn('ann'))
  // A record is listed at every look-up while it is small.
  t.ok(listings < owed.length / 4, `it is listed ${listings} times`)
  t.strictSame([Object.values(state.bag), session.debts], [owed.map(() => 2), []])
})

t.test('a debt that is paid leaves what the game has added under another spelling', async (t) => {
  await using mesh = new TestMesh()
  const [node, store] = [await mesh.start('lobby'), memorySaves().of('ann')]
  let capacity = 40
  const open = (bag: ItemCounts) => {
    const held = (): number =>
      [...plain.inventory.contents()].reduce((sum, { amount }) => sum + Number(amount), 0)
    const plain = plainInventory(bag, { spaceFor: () => capacity - held() })
    return mesh.passUntil(node.saves.open({ player: 'ann' }, { ...store, ...plain }))
  }
  await mesh.passUntil((await open({})).close())
  const { mark } = (await store.read({} as never))!
  const full = Object.fromEntries(Array.from({ length: 40 }, (_, at) => [`item_${at}`, 1]))
  const debt = { text: node.item('sword[a=2,b=1]').text, amount: 2n, by: undefined }
  const state = wrapState(full, [debt], { carried: [], mayBeTakenOver: true })
  await store.write({ mark, state } as never, { replaces: mark } as never)
  const bag: Record<string, number> = {}
  const session = await open(bag)
  await mesh.pass(1_500)
  session.storage('vault').insert('item_0', 1)
  capacity = 100
  bag['sword[b=1,a=2]'] = 4
  await mesh.pass(5_000)
  const swords = Object.entries(bag).flatMap(([name, amount]) => (name.includes('sword') ? amount : []))
  t.strictSame([swords.reduce((sum, amount) => sum + amount, 0), session.debts], [6, []])
})
