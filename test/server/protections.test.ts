import t, { type Test } from 'tap'
import { memorySaves } from '../../src/index.js'
import type { ItemCounts, SaveDescription } from '../../src/server.js'
import { TestMesh, type TestServerOptions } from '../../src/testing.js'
import { withoutTallies } from '../saves/carrier.js'

type State = { bag: ItemCounts; pouch?: ItemCounts; pet?: object }
const GOLD: SaveDescription<State> = { create: () => ({ bag: { gold: 100 } }), inventory: ({ bag }) => bag }

function network(t: Test) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const lines: string[] = []
  const note = (_: object, message: string) => void lines.push(message)
  const logger = { debug() {}, info: note, warn: note, error: note }
  const until = <Value>(promise: Promise<Value>) => mesh.passUntil(promise, { timeoutMs: 120_000 })
  async function start(name: string, options: Partial<TestServerOptions<State, State>> = {}) {
    const server = await mesh.startServer(name, {
      player: GOLD,
      chunk: GOLD,
      logger,
      ...options,
    })
    await until(server.node.ready)
    return server
  }
  return { mesh, start, until, logged: (pattern: RegExp) => lines.filter((line) => pattern.test(line)) }
}

function fallibleStore() {
  const saves = memorySaves()
  const store = {
    ...saves,
    isDown: false,
    of(id: string) {
      const save = saves.of(id)
      const write: typeof save.write = (written, context) =>
        store.isDown ? Promise.reject(new Error('away')) : save.write(written, context)
      return { ...save, write }
    },
  }
  return store
}

t.test("a record keeps emptied counts and the game's spelling", async (t) => {
  const { start, until } = network(t)
  const hub = await start('hub')
  const { session, state } = await until(hub.logIn('ann'))
  const bank = session.storage('bank')
  state.bag['sword{wear:1}'] = 1
  for (const item of Object.keys(state.bag)) bank.insert(item, Infinity)
  t.strictSame(state.bag, { gold: 0 })
  for (const item of ['iron', 'mod:tin']) hub.node.storage('bank').deposit(item, 9)
  for (const { item } of [...bank.items()]) await until(bank.take(item, 1))
  t.strictSame(state.bag, { gold: 1, 'sword{wear:1}': 1, iron: 1, 'mod:tin': 1 })
  for (const [bag, called, arrives] of [
    [{}, 'minecraft:iron', 'minecraft:iron'],
    [{ 'minecraft:gold': 0 }, 'iron', 'minecraft:iron'],
    [{ 'mod:tin': 0 }, 'iron', 'iron'],
  ] as const) {
    state.bag = { ...bag }
    await until(bank.take(called, 1))
    t.strictSame(state.bag, { ...bag, [arrives]: 1 })
  }
})

t.test('only a state that stays refused ends its session, whether or not the game listens', async (t) => {
  const { mesh, start, until } = network(t)
  const store = fallibleStore()
  const player = { ...GOLD, store }
  const hub = await start('hub', { player })
  const ended: Error[] = []
  const onEnded = (reason: Error) => ended.push(reason)
  const [mended, ...others] = await until(
    Promise.all([
      hub.logIn('mended', { onEnded }),
      hub.logIn('spoilt', { onEnded }),
      hub.logIn('watched', { onEnded, onSaveFailed() {} }),
    ]),
  )
  for (const { session, state } of [mended, ...others]) {
    state.bag.gold = Number.NaN
    await t.rejects(until(session.save()))
  }
  await mesh.pass(9_000)
  t.same(ended, [])
  mended.state.bag.gold = 1
  store.isDown = true
  await mesh.pass(40_000)
  t.match(ended, [
    { code: 'SAVE_STATE_REFUSED', message: /player:spoilt.*in "state\.bag", "gold" is NaN.*revive\(\)/ },
    { code: 'SAVE_STATE_REFUSED', message: /player:watched/ },
  ])
  store.isDown = false
  t.same((await until(hub.logIn('spoilt'))).state.bag, { gold: 100 })
})

t.test('a chunk that another game plays is refused, and one that is only lent or away is not', async (t) => {
  const { mesh, start, until } = network(t)
  const chunk = { ...GOLD, session: { takeOverAfterMs: 2_000 } }
  const [hub, zone] = [await start('hub', { chunk }), await start('zone', { chunk })]
  const played = await until(zone.loadChunk('a'))
  await t.rejects(until(hub.loadChunk('a')), { code: 'SAVE_IN_USE', serverId: 'zone' })
  t.notOk(played.session.signal.aborted)
  await until(played.session.close())
  const lent = await until(zone.node.saves.lent.call(zone.saves.open!, { world: 'a' }))
  // A server that starts later has had no notice of the lent session.
  const late = await start('late', { chunk })
  await until(late.loadChunk('a'))
  t.ok(lent.signal.aborted)
  mesh.crash('late')
  t.same((await until(hub.loadChunk('a'))).session.awaitedServers, ['late'])
})

t.test(
  'the chunks of a retired server without tallies load, also after its name is used again',
  async (t) => {
    const { logged, mesh, start, until } = network(t)
    const [hub, zone] = [await start('hub'), await start('zone')]
    withoutTallies(zone.node)
    for (const id of ['a', 'b']) await until(zone.loadChunk(id))
    mesh.crash('zone')
    await t.rejects(until(hub.loadChunk('a')), { code: 'SAVE_OWNER_UNAVAILABLE' })
    await mesh.pass(10_000)
    await until(hub.node.members.retire(['zone']))
    await mesh.pass(5_000)
    await until(hub.loadChunk('a'))
    await until((await start('zone', { dataDir: 'new-disk' })).loadChunk('b'))
    t.match(logged(/counts twice/), [/world:a/, /world:b/])
  },
)

t.test('a missing inventory names revive, and objects of a class cause one warning', async (t) => {
  const { logged, start, until } = network(t)
  const hub = await start('hub')
  for (const id of ['ann', 'bob']) {
    const { session, state } = await until(hub.logIn(id))
    state.pet = { born: new Date(0) }
    await until(session.close())
  }
  t.match(logged(/object of the class/), [/"state\.pet\.born".*Date.*player\.revive\(\)/])
  const zone = await start('zone', {
    player: { create: GOLD.create, inventories: ({ bag, pouch }) => ({ bag, pouch: pouch! }) },
  })
  await t.rejects(until(zone.logIn('ann')), { code: 'INVALID_ARGUMENT', message: /"pouch".*revive\(\)/ })
})

t.test(
  'an old bank that create reads is imported once, despite a failed first write and a crash',
  async (t) => {
    const { mesh, start, until } = network(t)
    const store = fallibleStore()
    let reads = 0
    const player: SaveDescription<State> = {
      async create() {
        reads += 1
        return { bag: {}, pouch: { gold: 500 } }
      },
      inventories: ({ bag, pouch }) => ({ bag, oldBank: pouch! }),
      store,
    }
    let hub = await start('hub', { player })
    const logIn = async () =>
      (await until(hub.logIn('ann'))).session.storage('bank', { by: 'oldBank' }).insert('gold', Infinity)
    store.isDown = true
    await t.rejects(logIn(), { code: 'SAVE_CALLBACK_FAILED' })
    store.isDown = false
    const { session } = await until(hub.logIn('ann'))
    store.isDown = true
    session.storage('bank', { by: 'oldBank' }).insert('gold', Infinity)
    await mesh.pass(500)
    mesh.crash('hub')
    store.isDown = false
    hub = await start('hub', { player })
    t.same(
      [(await logIn()).amount, (await logIn()).amount, hub.node.storage('bank').quantity('gold'), reads],
      [500n, 0n, 500n, 2],
    )
  },
)

t.test('a stopped occasional server stays stopped for a keeper that restarts', async (t) => {
  const { mesh, start, until } = network(t)
  const hub = await start('hub')
  await until((await start('weekend', { kind: 'occasional' })).stop())
  await mesh.pass(1_000) // Raft journals its commit index at its next tick.
  await until(hub.stop())
  const { node } = await mesh.startServer('hub', { player: GOLD })
  await mesh.pass(5_000)
  t.match(node.members.list()[1], { serverId: 'weekend', status: 'left', reason: 'it shut down cleanly' })
})

t.test(
  'an earlier retirement of its name does not excuse the unsaved moves of a lost directory',
  async (t) => {
    const { mesh, start, until } = network(t)
    const hub = await start('hub')
    await start('zone')
    mesh.crash('zone')
    await mesh.pass(15_000)
    await until(hub.node.members.retire(['zone']))
    await mesh.pass(5_000)
    const { session } = await until((await start('zone', { dataDir: '/second' })).loadChunk('a'))
    session.storage('bank').insert('gold', 100)
    await mesh.pass(2_000)
    mesh.crash('zone')
    const emptied = await start('zone', { dataDir: '/wrong', keyFile: '/second/server.key' })
    t.same((await until(emptied.loadChunk('a'))).state.bag, { gold: 0 })
    t.equal(hub.node.storage('bank').quantity('gold'), 100n)
  },
)

t.test('of two servers that load a chunk at once, one is told that it is in use', async (t) => {
  const { start, until } = network(t)
  const servers = [await start('hub'), await start('zone')]
  const loads = servers.map((server) =>
    server.loadChunk('a').then(
      () => 'loaded',
      ({ code }) => code,
    ),
  )
  t.same((await until(Promise.all(loads))).sort(), ['SAVE_IN_USE', 'loaded'])
})

t.test('a create that hangs does not keep the next login out', async (t) => {
  const { start, until } = network(t)
  const answers = [new Promise<State>(() => {}), { bag: { gold: 1 } }]
  const hub = await start('hub', { player: { ...GOLD, create: () => answers.shift()! } })
  await t.rejects(until(hub.logIn('ann')), { message: /try again/ })
  t.same((await until(hub.logIn('ann'))).state, { bag: { gold: 1 } })
})

t.test(
  'an inventory that revive shares is refused to a second player, also after the first has left',
  async (t) => {
    const { start, until } = network(t)
    const pouch = {}
    const revive = (saved: State) => ({ pouch, ...saved })
    const hub = await start('hub', { player: { ...GOLD, revive, inventory: (hero) => hero.pouch! } })
    const shared = { code: 'INVALID_ARGUMENT', message: /player:bob and player:ann have the same inventory/ }
    const ann = await until(hub.logIn('ann'))
    await t.rejects(until(hub.logIn('bob')), shared)
    await until(ann.session.close())
    await t.rejects(until(hub.logIn('bob')), shared)
  },
)

t.test('after one coin and a crash, 5 of 9 swords and the only crown can be taken', async (t) => {
  const { mesh, start, until } = network(t)
  const bank = (await start('hub')).node.storage('bank')
  const zone = await start('zone')
  for (const [item, amount] of Object.entries({ gold: 9, sword: 9, crown: 1 })) bank.deposit(item, amount)
  await mesh.pass(5_000)
  const { session } = await until(zone.logIn('ann'))
  await until(session.storage('bank').take('gold', 1))
  await mesh.pass(10_000)
  t.equal(zone.node.storage('bank').takeable('gold'), 8n)
  mesh.crash('zone')
  t.same([bank.takeable('sword'), bank.takeable('crown')], [5n, 1n])
})
