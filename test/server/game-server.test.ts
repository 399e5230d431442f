import t from 'tap'
import {
  type Container,
  type ItemCounts,
  type LentSaves,
  memorySaves,
  plainInventory,
} from '../../src/index.js'
import { adminAccess } from '../../src/node/access/admin.js'
import { coreOf } from '../../src/node/internals.js'
import type { GameServer, SaveDescription, SessionTuning } from '../../src/server.js'
import { TestMesh, type TestServerOptions } from '../../src/testing.js'

const GOLD = 'minecraft:gold'

interface Hero {
  level: number
  bag: ItemCounts
}
type Machines = Record<string, ItemCounts>

const player: SaveDescription<Hero> = {
  create: () => ({ level: 1, bag: { [GOLD]: 64 } }),
  inventory: (hero) => hero.bag,
}
const chunk: SaveDescription<Machines> = { create: () => ({}), inventories: (machines) => machines }

async function network() {
  const mesh = new TestMesh()
  const start = async (name: string, options: Partial<TestServerOptions<Hero, Machines>> = {}) => {
    const server = await mesh.startServer(name, { player, chunk, ...options })
    await mesh.passUntil(server.node.ready)
    return server
  }
  const hub = await start('hub')
  const banked = () => Number(hub.node.storage('bank').quantity(GOLD))
  return { mesh, hub, start, banked, [Symbol.asyncDispose]: () => mesh.stop() }
}

t.test('one description serves logins, take-over and the support desk', async (t) => {
  await using world = await network()
  const { banked, hub, mesh, start } = world
  const zone = await start('zone')
  const first = await mesh.passUntil(zone.logIn('ann'))
  await mesh.passUntil(first.session.close())
  const { session, state } = await mesh.passUntil(zone.logIn('ann'))
  state.level = 2
  state.bag = { ...state.bag }
  t.equal(session.storage('bank').insert('gold', 60).amount, 60n)
  t.same(state.bag, { [GOLD]: 4 }, 'the game may replace the record')
  delete state.bag[GOLD]
  await mesh.pass(6_000)
  mesh.crash('zone')
  const again = await mesh.passUntil(hub.logIn('ann'), { timeoutMs: 15_000 })
  t.same([again.state, banked()], [{ level: 2, bag: {} }, 60])
  await start('zone')
  await mesh.pass(5_000)
  await mesh.passUntil(again.session.close())

  const to = (await hub.players.earlier('ann')).at(-1)!.id
  const restoring = hub.node.players.restore('ann', { to, saves: hub.saves, acceptDoubling: true })
  t.match((await mesh.passUntil(restoring)).changes, [{ item: GOLD, amount: 4n }])
})

t.test('a connection that ends logs its player out, and a session that ends tells the game', async (t) => {
  await using world = await network()
  const { hub, mesh, start } = world
  const ended: string[] = []
  const onEnded = ({ message }: Error) => ended.push(message)
  const connection = new AbortController()
  const { state } = await mesh.passUntil(hub.logIn('ann', { signal: connection.signal, onEnded }))
  state.level = 7
  connection.abort()
  await mesh.pass(1_000)
  t.same([hub.node.saves.unreconciled(), ended], [[], []])
  await t.rejects(mesh.passUntil(hub.logIn('ann', { signal: connection.signal })), { code: 'ABORTED' })

  t.equal((await mesh.passUntil(hub.logIn('ann', { onEnded }))).state.level, 7)
  await mesh.passUntil((await start('zone')).logIn('ann'))
  t.match(ended, [/zone is opening the same save/])
})

t.test('a container of the game, and a limit on counts, apply to moves', async (t) => {
  await using mesh = new TestMesh()
  const containerOf = (bag: ItemCounts): Container => plainInventory(bag).inventory
  const create = () => ({ bag: { gold: 5 }, belt: {} })
  const server = await mesh.startServer('hub', {
    itemNamespace: 'mmo',
    player: { create, inventories: ({ bag, belt }) => ({ bag: containerOf(bag), belt }), spaceFor: () => 2 },
  })
  const { session, state } = await mesh.passUntil(server.logIn('ann'))
  t.equal(session.storage('bank', { by: 'bag' }).insert('gold', 5).amount, 5n)
  t.equal((await mesh.passUntil(session.storage('bank', { by: 'belt' }).take('gold', 5))).amount, 2n)
  t.same(state, { bag: { gold: 0 }, belt: { gold: 2 } })
  t.same([...server.saves.itemsOf!(state)], [{ item: 'gold', amount: 2, by: 'belt' }])
  await t.rejects(server.loadChunk('0,0'), { code: 'CONFIG_INVALID' })
})

t.test('a restore finds a unique item in the machine of a chunk', async (t) => {
  await using mesh = new TestMesh()
  const SWORD = 'minecraft:sword{serial:7}'
  const armed: SaveDescription<Hero> = {
    ...player,
    create: () => ({ level: 1, bag: { [SWORD]: 1 } }),
    identityComponent: 'serial',
  }
  const zone = await mesh.startServer('zone', { player: armed, chunk })
  await mesh.passUntil((await mesh.passUntil(zone.logIn('ann'))).session.close())
  const to = (await zone.players.earlier('ann'))[0]!.id
  const [ann, mill] = await mesh.passUntil(Promise.all([zone.logIn('ann'), zone.loadChunk('0,0')]))
  ann.state.bag = {}
  mill.state.hopper = { [SWORD]: 1 }
  await mesh.passUntil(Promise.all([ann.session.close(), mill.session.close()]))
  await mesh.pass(5_000)

  const plan = (saves: LentSaves) => mesh.passUntil(zone.node.players.planRestore('ann', { to, saves }))
  t.match(await plan(zone.saves), {
    changes: [],
    withheld: [{ item: SWORD, reason: 'it is now in a machine of chunk 0,0', holders: [] }],
    unsearched: [],
  })
  t.match(await plan({ ...zone.saves, chunks: undefined }), {
    changes: [{ item: SWORD }],
    unsearched: [/a store of chunks that this server has not been lent/],
  })
})

/** A zone whose hopper has emptied itself into the bank, and that has crashed before the chunk's save. */
async function afterHoppersCrash() {
  const world = await network()
  const { mesh, start } = world
  const { node } = await start('zone').then(async (zone) => {
    const place = { world: 'overworld', position: { x: 0, y: 65, z: 0 } }
    const anchor = await mesh.passUntil(zone.node.anchors.create({ ...place, storage: 'bank' }))
    await mesh.passUntil(
      zone.node.containerTransfers.create({ ...place, anchor: anchor.id, direction: 'input' }),
    )
    const { attach, state } = await mesh.passUntil(zone.loadChunk('0,0'))
    state.hopper = { [GOLD]: 10 }
    await mesh.passUntil(attach('hopper', place))
    return zone
  })
  await mesh.pass(10_000)
  mesh.crash(node.identity.serverId)
  return world
}

t.test('a start reconciles the stranded saves once a peer has answered', async (t) => {
  await using world = await afterHoppersCrash()
  const { banked, mesh } = world
  t.equal(banked(), 10)
  mesh.cut('zone', 'hub')
  const zone = await mesh.startServer('zone', { player, chunk })
  await mesh.pass(30_000)
  t.equal(zone.node.saves.unreconciled().length, 1)
  mesh.heal()
  await mesh.pass(30_000)
  t.same([zone.node.saves.unreconciled(), banked()], [[], 0])
  t.same((await mesh.passUntil(zone.loadChunk('0,0'))).state, { hopper: { [GOLD]: 10 } })
})

t.test('a load that finds no save fails while this server has unsaved moves for it', async (t) => {
  await using world = await afterHoppersCrash()
  const { banked, mesh, start } = world
  const zone = await start('zone', { chunk: { ...chunk, store: 'mistyped' } })
  await mesh.pass(5_000)
  await t.rejects(mesh.passUntil(zone.loadChunk('0,0')), { code: 'SAVE_DAMAGED', message: /saves settle/ })
  t.equal(banked(), 10)
  await mesh.passUntil(zone.node.saves.settle({ world: '0,0' }))
  t.same((await mesh.passUntil(zone.loadChunk('0,0'))).state, {})
})

t.test(
  'a server with a new directory admits nobody before its first link, and an old one does',
  async (t) => {
    await using world = await network()
    const { mesh, start } = world
    await start('zone')
    await mesh.pass(2_000)
    mesh.crash('zone')
    mesh.cut('zone', 'hub')
    await mesh.passUntil((await mesh.startServer('zone', { player })).logIn('ann'))
    mesh.crash('zone')
    const anew = await mesh.startServer('zone', { player, dataDir: '/new' })
    await t.rejects(mesh.passUntil(anew.logIn('bob')), { code: 'NOT_RUNNING', message: /new data directory/ })
    t.equal(await anew.players.of('bob').read(), undefined)
  },
)

t.test('a kind stands for the options of roles, and a disposable server departs at its stop', async (t) => {
  await using world = await network()
  const { hub, mesh, start } = world
  const rolesOf = async (kind: 'game' | 'occasional') => coreOf((await start(kind, { kind })).node).config
  t.match(coreOf(hub.node).config, { keeper: true, role: 'voter' })
  t.match(await rolesOf('game'), { keeper: false, role: 'member', standingReport: false })
  t.match(await rolesOf('occasional'), { role: 'member', standingReport: true })
  await t.rejects(start('odd', { kind: 'game', keeper: true }), /keeper: the kind 'game' implies false/)
  const match = await start('match', { kind: 'disposable' })
  t.equal((await mesh.passUntil(match.stop())).notLeft, undefined)
  await mesh.pass(2_000)
  t.ok(coreOf(hub.node).view.hasDeparted('match'))
})

t.test('a game that was assembled by hand shares its saves, and doctor names what it lacks', async (t) => {
  await using mesh = new TestMesh()
  const [store, former] = [memorySaves({ keepEarlier: {} }), memorySaves()]
  const counts: SaveDescription<ItemCounts> = {
    create: () => ({}),
    inventory: (items) => items,
    store,
    from: former.of,
  }
  const hub = await mesh.startServer('hub', { player: counts })
  const old = await mesh.start('old', { ledger: false })
  await mesh.pass(5_000)
  const advice = async () => {
    const access = adminAccess(hub.node)
    const monitor = access.startMonitor()
    const judged = await mesh.passUntil(access.judgeMesh(monitor)).finally(() => monitor.stop())
    t.equal(judged.health.verdict, 'healthy')
    t.match(judged.advice[0]?.remedy, /silo-mesh\.properties/, 'the owner of a Java game can follow it')
    return judged.advice.map(({ message }) => /old runs without (a )?([^,]+)/.exec(message)?.[2])
  }
  const logIn = (saves: typeof store, id: string, options = {}) =>
    mesh.passUntil(
      old.saves.open({ player: id }, { ...saves.of(id), ...options, ...plainInventory({ [GOLD]: 9 }) }),
    )
  t.same(await advice(), ['ledger', 'control socket'])
  await logIn(former, 'ann', { takeOverAfterMs: undefined, autosaveMs: undefined, onlyMeshStore: false })
  t.same(await advice(), [
    ...['ledger', 'control socket', 'earlier saves', 'take-over', 'autosaves', 'limit on unsaved moves'],
    ...['the refusal of foreign stores', 'lent saves'],
  ])
  await logIn(store, 'bob')
  t.same(await advice(), ['ledger', 'control socket', 'lent saves'])
  for (const id of ['ann', 'bob']) t.same((await mesh.passUntil(hub.logIn(id))).state, { [GOLD]: 9 })
})

t.test('players and chunks get a copy of what create() returns', async (t) => {
  await using mesh = new TestMesh()
  const kit = { [GOLD]: 10 }
  class Bag {
    constructor(readonly items: ItemCounts) {}
    toJSON = () => this.items
  }
  const server = await mesh.startServer('hub', {
    player: { create: () => ({ bag: kit }), inventory: ({ bag }) => bag },
    chunk: {
      create: () => new Bag(kit),
      revive: (items: ItemCounts) => new Bag(items),
      inventory: ({ items }) => items,
    },
  })
  const loads = [
    server.logIn('ann'),
    server.logIn('bob'),
    server.loadChunk('0,0'),
    server.loadChunk('0,1'),
  ] as const
  const [ann, bob, near, far] = await mesh.passUntil(Promise.all(loads))
  for (const { session } of [ann, near]) session.storage('bank').insert('gold', 4)
  t.same(
    [ann.state.bag, bob.state.bag, near.state.items, far.state.items, kit].map((items) => items[GOLD]),
    [6, 10, 6, 10, 10],
  )
})

t.test('a new state that a save could not hold is refused', async (t) => {
  await using mesh = new TestMesh()
  const states: Record<string, [unknown, RegExp]> = {
    map: [{ quests: new Map() }, /"quests" is a Map/],
    bigint: [{ coins: 1n }, /"coins" is a bigint/],
    promise: [Promise.resolve(), /create\(\) must return the state/],
    nothing: [undefined, /create\(\) must return the state/],
  }
  const server = await mesh.startServer('hub', {
    player: { create: (id) => states[id]![0], inventory: () => ({}) },
  })
  for (const [id, [, message]] of Object.entries(states))
    await t.rejects(mesh.passUntil(server.logIn(id)), { code: 'INVALID_ARGUMENT', message })
})

async function doctorOf(mesh: TestMesh, { node }: Pick<GameServer, 'node'>) {
  const access = adminAccess(node)
  const monitor = access.startMonitor()
  return mesh.passUntil(access.judgeMesh(monitor)).finally(() => monitor.stop())
}

t.test('doctor names each protection that a server has turned off, even before a login', async (t) => {
  await using world = await network()
  const { hub, mesh, start } = world
  const off = (session: SessionTuning) => ({ player: { ...player, session } })
  const cases = {
    ledger: { ledger: false },
    keepEarlier: { keepEarlier: false, player: { ...player, store: 'without-earlier' } },
    takeOverAfterMs: off({ takeOverAfterMs: undefined }),
    takeOverSilentAfterMs: off({ takeOverSilentAfterMs: undefined }),
    autosaveMs: off({ autosaveMs: undefined }),
    onlyMeshStore: off({ onlyMeshStore: false }),
  } as const
  const servers = []
  for (const [option, options] of Object.entries(cases))
    servers.push(await start(option.toLowerCase(), options))
  await mesh.pass(5_000)
  const adviceOf = async () => {
    const { advice, health } = await doctorOf(mesh, hub)
    t.equal(health.verdict, 'healthy')
    return advice
      .map(({ message, remedy }) => `${message}. ${remedy}`)
      .filter((text) => !/control socket/.test(text))
  }
  const before = await adviceOf()
  for (const option of Object.keys(cases))
    t.match(before.join('\n'), new RegExp(`servers, ${option.toLowerCase()} runs .* Remove \`${option}`))
  t.match(before.join('\n'), /takeoverafterms runs without a limit on unsaved moves/)
  t.equal(before.length, Object.keys(cases).length + 1)
  t.notMatch(before.join(), /silo-mesh\/server/)
  for (const [index, server] of servers.entries()) await mesh.passUntil(server.logIn(`player-${index}`))
  t.same(await adviceOf(), before)

  await start('serials', { player: { ...player, identityComponent: 'serial' } })
  await mesh.pass(5_000)
  t.match((await adviceOf()).join('\n'), /hub, .* run without an identity for unique items/)
})

t.test('options that would refuse every load are refused at the start', async (t) => {
  await using world = await network()
  const { start } = world
  const refuses = (options: Parameters<typeof start>[1], message: RegExp) =>
    t.rejects(start('zone', options), { message })
  await refuses(
    { player: { ...player, session: { takeOverAfterMs: 90_000, takeOverSilentAfterMs: 60_000 } } },
    /^player: takeOverSilentAfterMs/,
  )
  await refuses(
    { chunk: { ...chunk, session: { takeOverSilentAfterMs: 1 } } },
    /^chunk: takeOverSilentAfterMs/,
  )
  await refuses({ player: { ...player, identityComponent: 'tag.serial' } }, /^player: identityComponent/)
  await refuses({ player: { ...player, session: { autosave: 1 } as SessionTuning } }, /^player.session/)
  await refuses(
    { kind: 'disposable', player: { ...player, session: { takeOverAfterMs: undefined } } },
    /a disposable server needs take-over/,
  )
})

t.test('a disposable server says that it runs no machines', async (t) => {
  await using world = await network()
  const match = await world.start('match', { kind: 'disposable' })
  await t.rejects(match.loadChunk('0,0'), { code: 'DISPOSABLE', message: /runs no machines/ })
})

for (const isRetiredByHand of [false, true])
  t.test(
    `the successor of a lost disposable server is told of the retirement${isRetiredByHand ? ', which an operator can hasten' : ''}`,
    async (t) => {
      await using world = await network()
      const { hub, mesh, start } = world
      const { session } = await mesh.passUntil((await start('match', { kind: 'disposable' })).logIn('ann'))
      session.storage('bank').insert('gold', 4)
      await mesh.passUntil(session.save())
      mesh.crash('match')
      const match = await mesh.startServer('match', { player, kind: 'disposable', dataDir: '/new' })
      await mesh.pass(30_000)
      const hint = /the mesh retires it.*members retire match/
      await t.rejects(mesh.passUntil(match.logIn('bob')), { code: 'LINK_REFUSED', message: hint })
      const { findings } = (await doctorOf(mesh, hub)).health
      const remedies = Object.fromEntries(findings.map(({ check, remedy }) => [check, remedy]))
      t.match(remedies, { links: hint, members: hint, rights: /once the mesh has retired it/ })

      if (isRetiredByHand) await mesh.passUntil(hub.node.members.retire(['match']))
      await mesh.pass(isRetiredByHand ? 40_000 : 140_000)
      await t.resolves(mesh.passUntil(match.logIn('bob')))
    },
  )

t.test('the loser of two logins at once hears of the other login', async (t) => {
  await using world = await network()
  const { hub, mesh, start } = world
  const zone = await start('zone')
  for (const server of [hub, zone]) await mesh.passUntil(server.logIn('bob'))
  const outcomes = await mesh.passUntil(Promise.allSettled([hub.logIn('ann'), zone.logIn('ann')]))
  await mesh.pass(1_000)
  const endings = outcomes.map((outcome) =>
    outcome.status === 'rejected' ? outcome.reason : outcome.value.session.signal.reason,
  )
  t.match(endings.filter(Boolean), [{ code: 'SCOPE_CLOSED', message: /\b(hub|zone)\b/ }])
})

t.test("a login gives a code to the error of the store's driver, but not to that of the game", async (t) => {
  await using world = await network()
  const { hub, mesh, start } = world
  const cause = new Error('Connection terminated unexpectedly')
  const { of } = hub.players
  const stores = t.capture(hub.players, 'of', (id: string) => ({
    ...of(id),
    write: () => Promise.reject(cause),
  }))
  await t.rejects(mesh.passUntil(hub.logIn('ann')), { code: 'SAVE_CALLBACK_FAILED', retryable: true, cause })
  stores.restore()
  t.equal((await mesh.passUntil(hub.logIn('ann'))).state.bag[GOLD], 64)

  for (const [name, bug] of Object.entries({ zone: new Error('no starter kit'), mine: undefined })) {
    const create = () => {
      throw bug
    }
    const server = await start(name, { player: { ...player, create } })
    t.equal(await mesh.passUntil(server.logIn('bob').catch((error: unknown) => error)), bug)
  }
})
