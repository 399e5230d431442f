import t from 'tap'
import { checkKnownStores } from '../../src/backup/known-stores.js'
import { newStoreIdentity, restoredStoreIdentity } from '../../src/base/model/store-identity.js'
import {
  type CheckpointScope,
  type MeshNode,
  memorySaves,
  plainInventory,
  type SaveCallContext,
} from '../../src/index.js'
import { adviseStores } from '../../src/node/health/advice.js'
import { judge } from '../../src/node/health/verdict.js'
import { coreOf } from '../../src/node/internals.js'
import { Monitor } from '../../src/node/status/monitor.js'
import { createRealEnvironment } from '../../src/platform/real-environment.js'
import type { LoginReadContext } from '../../src/saves/save-options.js'
import { MAX_USES_OF_SERVER } from '../../src/saves/stores/known-stores.js'
import { TestMesh } from '../../src/testing.js'

const { random } = createRealEnvironment()
const LIMIT = { timeoutMs: 5_000 }
const STEVE = { player: 'steve' }

/** Saves in memory that identify themselves as a table does. */
function storeAt(place: string, identity = newStoreIdentity(random)) {
  const saves = memorySaves()
  const of = (id: string) => ({
    ...saves.of(id),
    async read(context: LoginReadContext & Partial<SaveCallContext>) {
      context.identified?.({ place, identity })
      return saves.of(id).read<never>()
    },
  })
  return {
    identity,
    of,
    restored: () => storeAt('restored', restoredStoreIdentity(identity, random)),
  }
}

async function threeServers() {
  const mesh = new TestMesh()
  const [hub, east, west] = [await mesh.start('hub'), await mesh.start('east'), await mesh.start('west')]
  await mesh.pass(5_000)
  const open = (
    node: MeshNode,
    store: Pick<ReturnType<typeof storeAt>, 'of'>,
    scope: CheckpointScope = STEVE,
  ) =>
    mesh.passUntil(
      node.saves.open(scope, {
        ...store.of(Object.values(scope)[0]!),
        ...plainInventory({}),
        onlyMeshStore: false,
      }),
    )
  const visit = async (...words: Parameters<typeof open>) => {
    await mesh.passUntil((await open(...words)).close())
    await mesh.pass(1_500)
  }
  const known = () =>
    hub.saves.stores.list().map(({ holds, place, servers }) => `${place}: ${holds} on ${servers}`)
  return { mesh, hub, east, west, open, visit, known, [Symbol.asyncDispose]: () => mesh.stop() }
}

function findingsOf(node: MeshNode) {
  const monitor = new Monitor(coreOf(node))
  const { findings } = judge(monitor.facts())
  monitor.stop()
  return findings.filter(({ check }) => check === 'saves')
}

t.test('the mesh remembers a store through restarts, until all its servers have left', async (t) => {
  await using servers = await threeServers()
  const { east, hub, known, mesh, visit, west } = servers
  const [players, chunks] = [storeAt('players'), storeAt('chunks')]
  await visit(east, players)
  await visit(west, players)
  await visit(west, chunks, { world: 'chunk' })
  const { revision } = coreOf(hub).registry.parts.store
  await visit(east, players, { player: 'alex' })
  t.equal(coreOf(hub).registry.parts.store.revision, revision, 'a further login writes nothing')
  mesh.crash('west')
  const restarted = await mesh.start('west')
  await mesh.pass(10_000)
  t.same(known(), ['players: player on east,west', 'chunks: world on west'])
  await mesh.passUntil(restarted.stop({ depart: true }))
  await mesh.pass(10_000)
  t.same(known(), ['players: player on east'])
})

t.test('a new server renews the record that an earlier one of its name has left', async (t) => {
  await using servers = await threeServers()
  const { known, mesh, visit, west } = servers
  const players = storeAt('players')
  await visit(west, players)
  await mesh.passUntil(west.stop({ depart: true }))
  await mesh.pass(10_000)
  const namesake = await mesh.start('west', { dataDir: '/second' })
  await mesh.passUntil(namesake.ready)
  await visit(namesake, players)
  t.same(known(), ['players: player on west'])
})

t.test('a login needs no majority, and its store is recorded once there is one', async (t) => {
  await using servers = await threeServers()
  const { east, known, mesh, visit } = servers
  mesh.cut('east', 'hub')
  mesh.cut('east', 'west')
  await visit(east, storeAt('players'))
  await mesh.pass(20_000)
  t.same(known(), [])
  t.equal(await mesh.passUntil(east.saves.stores.catchUp(LIMIT)), false)
  mesh.heal()
  await mesh.pass(30_000)
  t.same(known(), ['players: player on east'])
})

t.test('the first login of a lone server without a Raft group waits for none', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('alone', { found: false })
  const options = { ...storeAt('players').of('steve'), ...plainInventory({}) }
  await t.resolves(mesh.passUntil(node.saves.open(STEVE, options), { timeoutMs: 1_000 }))
})

t.test('a forgotten store returns only if a session still uses it', async (t) => {
  await using servers = await threeServers()
  const { east, hub, known, mesh, open, visit } = servers
  const [mistyped, chunks] = [storeAt('mistyped'), storeAt('chunks')]
  await visit(east, mistyped)
  await open(east, chunks, { world: 'chunk' })
  await mesh.pass(1_000)
  for (const { identity } of [mistyped, chunks])
    await mesh.passUntil(hub.saves.stores.forget(identity, LIMIT))
  await mesh.pass(2_000)
  t.same(known(), ['chunks: world on east'])
  await t.rejects(mesh.passUntil(hub.saves.stores.forget(mistyped.identity, LIMIT)), { code: 'NOT_FOUND' })
})

t.test("a game's own store is remembered without an identity", async (t) => {
  await using servers = await threeServers()
  const { east, hub, visit } = servers
  const players = storeAt('players')
  await visit(east, { of: (id) => ({ ...players.of(id), read: () => players.of(id).read({}) }) })
  t.match(hub.saves.stores.list(), [{ identity: undefined, place: "a store of the game's own" }])
})

t.test('every other copy of a restored store is refused, until an owner goes back to it', async (t) => {
  await using servers = await threeServers()
  const { east, hub, known, mesh, open, visit } = servers
  const former = storeAt('former')
  const [firstAttempt, restored] = [former.restored(), former.restored()]
  await visit(east, former)
  await mesh.passUntil(hub.saves.stores.replace([restored]))
  await mesh.pass(1_000)
  t.same(known(), ['a restored store: player on hub'])

  const alex = { player: 'alex' }
  for (const store of [firstAttempt, former])
    await t.rejects(open(east, store, alex), { code: 'SAVE_STORE_REPLACED', message: /use-store/ })
  t.equal(await former.of('alex').read({}), undefined, 'no first save is made there')
  t.match(findingsOf(east), [{ severity: 'failure', message: /no players from former/ }])
  await visit(east, storeAt('unrelated'), { world: 'chunk' })
  t.equal(findingsOf(east).length, 1)
  await visit(east, restored, alex)
  t.same(findingsOf(east), [])

  await t.rejects(mesh.passUntil(hub.saves.stores.reinstate('players', LIMIT)), { code: 'NOT_FOUND' })
  await mesh.passUntil(hub.saves.stores.reinstate(former.identity, LIMIT))
  await visit(hub, former)
  await t.rejects(open(hub, restored, alex), { code: 'SAVE_STORE_REPLACED' })
})

t.test('a new store is refused while nobody has opened the restored one', async (t) => {
  await using servers = await threeServers()
  const { east, hub, mesh, open, visit, west } = servers
  const [former, empty] = [storeAt('former'), storeAt('an empty table')]
  const restored = former.restored()
  await visit(hub, former)
  await mesh.passUntil(hub.saves.stores.replace([restored]))
  await mesh.pass(1_000)
  await t.rejects(open(east, empty, { player: 'alex' }), {
    code: 'SAVE_STORE_REPLACED',
    message: /forget-store/,
  })
  t.equal(await empty.of('alex').read({}), undefined)
  t.match(findingsOf(east), [{ severity: 'failure', message: /no players from an empty table/ }])
  await visit(west, restored, { player: 'zuri' })
  t.same(findingsOf(east), [], 'it may be a store of its own')
  await visit(east, empty, { player: 'alex' })
})

t.test('each restored store of players is awaited, and none is taken for that of the chunks', async (t) => {
  await using servers = await threeServers()
  const { east, hub, mesh, open, visit, west } = servers
  const formers = [storeAt('realm 1'), storeAt('realm 2'), storeAt('match 17')] as const
  const [first, second, chunks] = [formers[0].restored(), formers[1].restored(), formers[2].restored()]
  await visit(hub, formers[0])
  await visit(hub, formers[1], { player: 'alex' })
  await visit(hub, formers[2], { world: 'match-17' })
  await mesh.passUntil(hub.saves.stores.replace([first, second, chunks]))
  await mesh.pass(1_000)
  const REFUSED = { code: 'SAVE_STORE_REPLACED', message: /order of --saves/ }
  await t.rejects(open(east, chunks, { player: 'ann' }), REFUSED)
  await t.rejects(open(east, first, { world: 'spawn' }), REFUSED)
  await visit(east, storeAt('match 18'), { world: 'match-18' })
  t.match(
    findingsOf(east).filter(({ severity }) => severity === 'warning'),
    [{ message: /chunks in match 18/ }],
  )
  await visit(west, first, { player: 'ann' })
  await t.rejects(open(east, storeAt('an empty table'), { player: 'bob' }), REFUSED)
  await visit(west, second, { player: 'bob' })
  await mesh.passUntil(west.stop({ depart: true }))
  await mesh.pass(10_000)
  await visit(hub, storeAt('match 19'), { world: 'match-19' })
  await visit(east, storeAt('realm 3'), { player: 'zuri' })
})

t.test("a new server cannot bring a rehearsal's store into the live mesh", async (t) => {
  await using servers = await threeServers()
  const { east, mesh, open, visit, west } = servers
  const live = storeAt('live')
  const rehearsed = live.restored()
  await visit(east, live)
  const ready = await mesh.start('ready')
  await mesh.passUntil(ready.ready)
  await t.rejects(open(ready, rehearsed, { player: 'ann' }), { code: 'SAVE_STORE_REPLACED' })

  const early = await mesh.start('early')
  for (const server of ['hub', 'east', 'west', 'ready']) mesh.cut('early', server)
  await t.rejects(open(early, rehearsed, { player: 'bob' }), { code: 'NOT_RUNNING' })
  mesh.heal()
  await mesh.pass(30_000)
  await t.rejects(open(early, rehearsed, { player: 'bob' }), { code: 'SAVE_STORE_REPLACED' })
  await t.rejects(open(west, rehearsed, { player: 'zuri' }), { code: 'SAVE_STORE_REPLACED' })
})

t.test('a mesh refuses the saves of a restore that is not its own, even without a majority', async (t) => {
  await using servers = await threeServers()
  const { east, hub, mesh, open, visit } = servers
  const live = storeAt('live')
  const rehearsed = live.restored()
  await visit(east, live)
  await t.rejects(open(hub, rehearsed), { code: 'SAVE_STORE_REPLACED', message: /restored for a rehearsal/ })
  for (const server of ['hub', 'east', 'west']) mesh.crash(server)
  const former = await mesh.start('east')
  await t.rejects(open(former, rehearsed), { code: 'SAVE_STORE_REPLACED' })
  t.equal(await rehearsed.of('steve').read({}), undefined)

  await mesh.start('hub')
  await mesh.start('west')
  await mesh.pass(10_000)
  await mesh.passUntil(former.saves.stores.reinstate(rehearsed.identity, LIMIT))
  await visit(former, rehearsed, { player: 'alex' })
  await t.rejects(open(former, live), { code: 'SAVE_STORE_REPLACED' })
})

t.test("a choice is withdrawn if another mesh is quicker, unless it is an operator's", async (t) => {
  await using servers = await threeServers()
  const { east, hub, mesh, west } = servers
  const identity = newStoreIdentity(random)
  const meshOf = async (claim: string | undefined) => claim && 'quicker'
  const admit = (node: MeshNode) =>
    node.saves.admission
      .admitLogin('player:ann', [{ identity, place: 'shared', meshOf }], {
        ...LIMIT,
        onlyMeshStore: true,
        signal: new AbortController().signal,
      })
      .then(
        () => 'admitted',
        ({ code }) => code,
      )
  const loads = []
  for (let load = 0; load < 20; load++) {
    loads.push(admit(east))
    await mesh.pass(2)
  }
  t.same(new Set(await mesh.passUntil(Promise.all(loads))), new Set(['SAVE_STORE_FOREIGN']))

  for (const server of ['hub', 'east']) mesh.cut('west', server)
  await mesh.pass(10_000)
  await mesh.passUntil(hub.saves.stores.choose('player', identity, LIMIT))
  const late = admit(west)
  mesh.heal()
  t.equal(await mesh.passUntil(late), 'admitted')
  await mesh.pass(10_000)
  t.equal(await mesh.passUntil(admit(east)), 'admitted')
})

t.test('the refusal of a store names the mesh that owns it', async (t) => {
  await using servers = await threeServers()
  const { hub, mesh } = servers
  const admit = (owner: string | undefined) => {
    const store = { identity: newStoreIdentity(random), place: 'a table', meshOf: async () => owner }
    const wait = { ...LIMIT, signal: new AbortController().signal }
    return mesh.passUntil(
      hub.saves.admission.admitLogin('player:ann', [store], { ...wait, onlyMeshStore: true }),
    )
  }
  await admit(undefined)
  await t.rejects(admit('survival'), {
    message: /because that store belongs to the mesh survival, and its mesh keeps .* no other mesh uses it/,
  })
  await t.rejects(admit(coreOf(hub).config.clusterId), { message: /another mesh of the same name/ })
  await t.rejects(admit(undefined), { message: /because its mesh keeps them in.*\. Correct where it/ })
})

t.test('a backup names the copies that share an identity', async (t) => {
  await using servers = await threeServers()
  const { east, hub, mesh, visit } = servers
  const first = storeAt('realm 1')
  const { identity } = first
  const unchecked = () => {
    const stores = hub.saves.stores.list().map((store) => ({ ...store, identity }))
    const places = [{ from: 'realm 1', identity, isElsewhere: () => false }]
    return checkKnownStores(
      { stores, restored: [], older_servers: [], is_current: true },
      places.map((place) => ({ ...place, tokens: ['fresh'] })),
      [{ identity, token: 'fresh', server: 'hub' }],
    ).unchecked
  }
  await visit(east, first)
  t.same(unchecked(), [])
  await visit(east, storeAt('realm 2', identity), { player: 'alex' })
  t.match(unchecked(), [/whether realm 1 and realm 2 are one store/])
  mesh.crash('east')
  const moved = await mesh.start('east')
  await mesh.pass(5_000)
  await visit(moved, storeAt('moved', identity), { player: 'zuri' })
  t.same(unchecked(), [])
  t.equal(coreOf(hub).registry.parts.store.list('save-store/').length, 1)
})

t.test('a new server learns of a replaced store before its first login', async (t) => {
  await using servers = await threeServers()
  const { hub, mesh, open } = servers
  const former = storeAt('former')
  await mesh.passUntil(hub.saves.stores.replace([former.restored()]))
  const zone = await mesh.start('zone')
  await mesh.passUntil(new Promise((resolve) => zone.on('linkUp', resolve)))
  t.same(zone.saves.stores.restored, [], 'the login begins before the strong keys have arrived')
  await t.rejects(open(zone, former), { code: 'SAVE_STORE_REPLACED' })
  t.equal(await former.of('steve').read({}), undefined)
})

t.test('a session ends when its server learns late that its store is replaced', async (t) => {
  await using servers = await threeServers()
  const { east, hub, mesh, open } = servers
  const former = storeAt('former')
  const [steve, chunk] = [await open(east, former), await open(east, storeAt('chunks'), { world: 'chunk' })]
  await mesh.passUntil(hub.saves.stores.replace([former.restored()]))
  await mesh.pass(1_000)
  t.match(steve.signal.reason, { code: 'SAVE_STORE_REPLACED' })
  t.notOk(chunk.signal.aborted)
})

t.test('servers that share no store of players are named, as of their latest starts', async (t) => {
  await using servers = await threeServers()
  const { east, hub, mesh, visit, west } = servers
  const [players, shard] = [storeAt('players'), storeAt('shard')]
  const advice = () => adviseStores(hub.saves.stores.groupsOfPlayers()).map(({ message }) => message)
  const restartWest = async (store: typeof players) => {
    mesh.crash('west')
    const node = await mesh.start('west')
    await mesh.pass(5_000)
    await visit(node, store, { player: 'alex' })
  }
  await visit(east, players)
  await visit(west, players)
  await visit(west, shard, { player: 'zuri' })
  await visit(hub, storeAt('chunks'), { world: 'chunk' })
  t.same(advice(), [])
  await restartWest(storeAt('mistyped'))
  t.match(advice(), [/east in players \(.*\); west in mistyped/])
  await restartWest(players)
  t.same(advice(), [])
})

t.test('the records are bounded for each server, and go with it', async (t) => {
  await using servers = await threeServers()
  const { east, hub, known, mesh, open, visit } = servers
  const countRecords = () => coreOf(hub).registry.parts.store.list('save-store/').length
  for (let guild = 0; guild < 3 * MAX_USES_OF_SERVER; guild++)
    await mesh.passUntil((await open(east, storeAt('guild'), { world: `guild-${guild}` })).close())
  await mesh.pass(2_000)
  t.equal(countRecords(), MAX_USES_OF_SERVER + 1)
  t.ok(known().includes(`the stores beyond the first ${MAX_USES_OF_SERVER} of a server: world on east`))

  await mesh.passUntil(east.stop({ depart: true }))
  const players = storeAt('players')
  for (let match = 0; match < 10; match++) {
    const node = await mesh.start(`match-${match}`, { role: 'member' })
    await mesh.passUntil(node.ready)
    await visit(node, players)
    await mesh.passUntil(node.stop({ depart: true }))
  }
  t.equal(countRecords(), 1)
})
