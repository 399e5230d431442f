import t from 'tap'
import {
  type ItemAmount,
  type ItemCounts,
  type LentSaves,
  memorySaves,
  type PlainInventoryOptions,
  plainInventory,
  type RestoreOptions,
} from '../../src/index.js'
import { coreOf } from '../../src/node/internals.js'
import { TestMesh, type TestNodeOptions } from '../../src/testing.js'
import { until } from '../until.js'
import { gameOn, storedItems } from './game.js'

const KIT = { 'a:gold': 100, 'a:sword': 1, 'a:ore': 9 }
const shown = (counts: readonly ItemAmount[]) => counts.map(({ amount, item }) => `${amount} ${item}`)

/** Two servers, and a player who has logged out on the first with the kit. */
async function network(ofB: TestNodeOptions = { ledger: {} }, limits?: PlainInventoryOptions) {
  const mesh = new TestMesh()
  const store = memorySaves({ keepEarlier: { everyMs: 60_000 } })
  const a = gameOn(await mesh.start('a', { ledger: {} }), store, limits)
  const b = gameOn(await mesh.start('b', ofB), store, limits)
  type Login = Awaited<ReturnType<typeof a.logIn>>
  const play = async (game: typeof a, act: (login: Login) => unknown) => {
    const login = await mesh.passUntil(game.logIn('steve', KIT))
    await mesh.passUntil(Promise.resolve(act(login)))
    await mesh.passUntil(login.session.close())
    await mesh.pass(10_000)
  }
  await mesh.pass(3_000)
  await play(a, () => undefined)
  const first = (await store.earlier('steve'))[0]!
  const restore = (options: Partial<RestoreOptions> = {}, { node, saves } = a) =>
    mesh.passUntil(node.players.restore('steve', { to: first.id, saves, ...options }))
  const items = () => storedItems(store, 'steve')
  return { mesh, store, a, b, first, play, restore, items, [Symbol.asyncDispose]: () => mesh.stop() }
}

t.test('a restore brings back what was lost, leaves what was moved, and can be taken back', async (t) => {
  await using world = await network()
  const { a, b, first, items, mesh, play, restore, store } = world
  a.node.storage('shop').deposit('a:gem', 5)
  await play(a, ({ session }) => session.storage('bank').insert('a:gold', 30))
  await play(b, async ({ items, session }) => {
    await session.storage('shop').trade([
      { item: 'a:gold', insert: 10, from: 'bank', storage: 'till' },
      { item: 'a:gem', take: 2 },
    ])
    Object.assign(items, { 'a:gold': 20, 'a:gem': 1, 'a:ore': 0, 'a:block': 1, 'a:sword': 0 })
  })
  const robbed = { 'a:gold': 20, 'a:gem': 1, 'a:block': 1 }
  const nonZero = async () => Object.fromEntries(Object.entries(await items()).filter(([, count]) => count))

  // The earlier save has no gem, so the lost one is an excess.
  const consent = { acceptItems: ['a:gem'] }
  const plan = await mesh.passUntil(
    b.node.players.planRestore('steve', { to: first.timeMs + 1, saves: b.saves, ...consent }),
  )
  t.strictSame(shown(plan.changes), ['-1 a:block', '1 a:gem', '50 a:gold', '9 a:ore', '1 a:sword'])
  t.strictSame(plan.moves.map(({ amount, item, storage }) => `${storage} ${amount} ${item}`).sort(), [
    'bank -20 a:gold',
    'shop 2 a:gem',
    'till -10 a:gold',
  ])
  t.strictSame([plan.save.state, plan.needsConsent, await nonZero()], [KIT, false, robbed])

  const { undo } = await restore({ revision: plan.revision, ...consent })
  t.strictSame(await nonZero(), { ...KIT, 'a:gold': 70, 'a:gem': 2 })
  t.equal(a.node.storage('bank').quantity('a:gold'), 20n)
  const stored = await store.of('steve').read()
  t.match(await restore({}, b), { changes: [], undo: undefined })
  t.strictSame(await store.of('steve').read(), stored, 'a second restore does not even open the save')
  await t.rejects(restore({ to: undo!, revision: plan.revision }), /has changed since the plan/)
  await restore({ to: undo! }, b)
  t.strictSame(await nonZero(), robbed)
})

t.test('a save from the middle of a session is followed by the moves after its mark', async (t) => {
  await using world = await network()
  await world.play(world.a, ({ session }) => session.storage('bank').insert('a:gold', 1))
  const { a, mesh, store } = world
  const { items, session } = await mesh.passUntil(a.logIn('steve'))
  await mesh.pass(61_000)
  session.storage('bank').insert('a:gold', 2)
  await mesh.passUntil(session.save())
  session.storage('bank').insert('a:gold', 4)
  items['a:gold'] = 0
  await mesh.passUntil(session.close())
  await world.restore({ to: (await store.earlier('steve')).find(({ reason }) => reason === 'play')!.id })
  t.equal((await world.items())['a:gold'], 93)
})

t.test('no consent restores a player who is online or not reconciled, or to a save with marks', async (t) => {
  await using world = await network()
  const { a, b, mesh, play, store } = world
  const restore = (options = {}) => world.restore({ acceptDoubling: true, ...options })
  const { items, session } = await mesh.passUntil(b.logIn('steve'))
  delete items['a:sword']
  await mesh.passUntil(session.save())
  await t.rejects(restore(), { code: 'SAVE_IN_USE', serverId: 'b' })
  t.notOk(session.signal.aborted)

  session.storage('bank').insert('a:gold', 5)
  await mesh.pass(1_000)
  mesh.crash('b')
  await mesh.pass(5_000)
  await t.rejects(restore(), { code: 'CONFLICT', message: /not closed on server b/ })
  await mesh.pass(60_000)
  await play(a, () => undefined)
  await t.rejects(restore(), { code: 'CONFLICT', message: /server b has yet to reconcile/ })
  t.match(await mesh.passUntil(a.node.players.page('steve', a.saves, 1_000)), {
    awaitedServers: ['b'],
    notes: [/^b did not answer/],
  })

  const carrying = (await store.earlier('steve'))[0]!.id
  await mesh.start('b', { ledger: {} })
  await mesh.pass(5_000)
  const reconciling = (await mesh.passUntil(a.logIn('steve'))).session
  await until(() => reconciling.awaitedServers, { is: [], mesh })
  await mesh.passUntil(reconciling.close())
  await t.rejects(restore({ to: carrying }), { code: 'CONFLICT', message: /carries the mark of server b/ })
  await t.rejects(world.restore(), /ledger of server b has a gap \(crash\)/)
  await restore()
  t.strictSame(await world.items(), { ...KIT, 'a:gold': 95 })
})

t.test('a span that the ledgers do not cover needs consent', async (t) => {
  await using world = await network({ ledger: false })
  await world.play(world.b, ({ items }) => delete items['a:sword'])
  await t.rejects(world.restore(), { code: 'CONFLICT', message: /server b keeps no ledger.*acceptDoubling/ })
  t.equal((await world.items())['a:sword'], undefined)
  t.strictSame(shown((await world.restore({ acceptDoubling: true })).changes), ['1 a:sword'])
})

t.test('what the earlier inventory cannot pay for needs consent, and makes no debt', async (t) => {
  await using world = await network()
  await world.play(world.a, ({ items, session }) => {
    delete items['a:ore']
    items['a:block'] = 1
    session.storage('bank').insert('a:block', 1)
  })
  await t.rejects(world.restore(), /cannot pay for the a:block/)
  t.strictSame(shown((await world.restore({ acceptDoubling: true })).unpaid), ['1 a:block'])
  t.match(await world.store.of('steve').read(), { state: { state: KIT, debts: [] } })
  t.strictSame((await world.restore()).changes, [])
})

t.test('what does not fit becomes a debt, which a second restore counts', async (t) => {
  await using world = await network(undefined, { spaceFor: () => 0 })
  await world.play(world.a, ({ items }) => delete items['a:ore'])
  await world.restore()
  const { a, mesh } = world
  t.strictSame(shown((await mesh.passUntil(a.node.players.page('steve', a.saves, 1_000))).debts), ['9 a:ore'])
  t.strictSame((await world.restore()).changes, [])
})

t.test('a player who plays between the plan and its session is not restored', async (t) => {
  await using world = await network()
  const { a, b } = world
  await world.play(a, ({ items }) => delete items['a:ore'])
  const open: LentSaves['open'] = async (scope, options) => {
    const { session } = await b.logIn('steve')
    await session.close()
    return a.saves.open!(scope, options)
  }
  await t.rejects(world.restore({ saves: { ...a.saves, open } }), /has changed since the plan/)
  t.equal((await world.items())['a:ore'], undefined)
})

t.test('a large item returns with its data, and a renamed one under its present id', async (t) => {
  await using mesh = new TestMesh()
  mesh.tuning = { cellFreeingMs: 1_000 }
  const store = memorySaves({ keepEarlier: {} })
  const { logIn, node, saves } = gameOn(await mesh.start('a', { ledger: {} }), store)
  const book = node.item(`a:book{text:"${'x'.repeat(2_000)}"}`).text
  const letter = node.item(`a:letter{text:"${'y'.repeat(2_000)}"}`).text
  const play = async () => {
    await (await logIn('steve', { [book]: 1, 'a:old': 5 })).session.close()
    const to = (await store.earlier('steve'))[0]!.id
    const { items, session } = await logIn('steve')
    session.storage('bank').insert('a:old', 2)
    node.storage('bank').deposit(letter, 1)
    await session.storage('bank').take(letter, 1)
    for (const item of Object.keys(items)) delete items[item]
    await session.close()
    await node.renames.create('a:old', 'a:new')
    return to
  }
  const to = await mesh.passUntil(play())
  const isForgotten = () => coreOf(node).vocabulary.definitionOf!(node.item(letter).key) === undefined
  await until(isForgotten, { mesh, stepMs: 5_000, timeoutMs: 300_000 })
  await mesh.passUntil(node.players.restore('steve', { to, saves, acceptDoubling: true }))
  t.strictSame(await storedItems(store, 'steve'), { [book]: 1, [letter]: 1, 'a:new': 3 })
})

t.test(
  'several containers are restored, the rest of the state stays, and a wrong lister is refused',
  async (t) => {
    interface Hero {
      level: number
      bags: Record<string, ItemCounts>
    }
    await using mesh = new TestMesh()
    const node = await mesh.start('a', { ledger: {} })
    const store = memorySaves({ keepEarlier: {} })
    const logIn = async (options = {}) => {
      const hero: Hero = { level: 1, bags: { hand: { 'a:gold': 5 }, pack: { 'a:gold': 20, 'a:gem': 1 } } }
      const bags = Object.entries(hero.bags).map(([by, counts]) => [by, plainInventory(counts)] as const)
      const apply = (saved: Hero | undefined) => {
        hero.level = saved?.level ?? 1
        for (const [by, bag] of bags) bag.apply(saved?.bags[by])
      }
      const inventory = new Map(bags.map(([by, bag]) => [by, bag.inventory]))
      const all = { ...store.of('steve'), inventory, snapshot: () => hero, apply, ...options }
      return { hero, session: await node.saves.open({ player: 'steve' }, all) }
    }
    const itemsOf = ({ bags }: Hero) =>
      Object.entries(bags).flatMap(([by, bag]) =>
        Object.entries(bag).map(([item, amount]) => ({ by, item, amount })),
      )
    const saves: LentSaves = { store, open: async (_, options) => (await logIn(options)).session }
    const play = async () => {
      await (await logIn()).session.close()
      const to = (await store.earlier('steve'))[0]!.id
      const { hero, session } = await logIn()
      session.storage('bank', { by: 'hand' }).insert('a:gold', 5)
      delete hero.bags.pack!['a:gem']
      hero.level = 7
      await session.close()
      const restore = (more: LentSaves) => node.players.restore('steve', { to, saves: { ...saves, ...more } })
      await t.rejects(restore({}), { code: 'CONFIG_INVALID', message: /must lend saves.itemsOf/ })
      const withLevel = (state: Hero) => [...itemsOf(state), { item: 'a:level', amount: state.level }]
      await t.rejects(restore({ itemsOf: withLevel }), /another amount of a:level/)
      t.match((await restore({ itemsOf })).save.state, { level: 1 })
    }
    await mesh.passUntil(play())
    t.strictSame(await storedItems(store, 'steve'), {
      level: 7,
      bags: { hand: { 'a:gold': 0 }, pack: { 'a:gold': 20, 'a:gem': 1 } },
    })
  },
)
