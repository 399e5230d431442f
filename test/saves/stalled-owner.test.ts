import t from 'tap'
import { untilTakeOver } from '../../src/saves/core/take-over.js'
import { EMERALD } from './carrier.js'
import { recommendedNetwork } from './database.js'
import { DIAMOND, inVault } from './player.js'

const UNAVAILABLE = 'SAVE_OWNER_UNAVAILABLE'
const RELEASED = { takeOverSilentAfterMs: undefined }

t.test('the time until a take-over', async (t) => {
  const limits = { takeOverAfterMs: 2, timeoutMs: 10 }
  for (const [takeOverSilentAfterMs, hasEnded, waitedMs, unresponsiveMs, isLate, expected] of [
    [60, false, 3, 3, false, 57],
    [60, false, 10, 10, true, 50],
    [60, false, 1, 99, false, 1],
    [60, true, 1, 1, false, 1],
    [60, true, 2, 2, false, 0],
    [60, true, 1, 1, true, 0],
    [undefined, false, 3, 3, false, 7],
    [undefined, false, 2, 10, false, 0],
    [undefined, false, 0, 0, true, 0],
  ] as const)
    t.equal(
      untilTakeOver({ ...limits, takeOverSilentAfterMs }, { hasEnded, waitedMs, unresponsiveMs, isLate }),
      expected,
    )
})

t.test('a stall of 45 s doubles nothing that was handed over', async (t) => {
  await using world = await recommendedNetwork()
  const { lobby, login, mesh, mine, open } = world
  ;(await login(mine, 'steve')).bag.items[DIAMOND] = 0
  const refusals: string[] = []
  const keepTrying = (): ReturnType<typeof open> =>
    open(lobby, 'steve').catch(({ code }) => (refusals.push(code) < 9 ? keepTrying() : Promise.reject(code)))
  const trying = keepTrying()
  await mesh.freeze('mine', 45_000)
  t.equal((await mesh.passUntil(trying)).diamonds(), 0)
  t.same(refusals, Array(4).fill(UNAVAILABLE))
})

for (const [owner, asker] of [
  ['mine', 'lobby'],
  ['lobby', 'mine'],
] as const)
  t.test(
    `a login on ${asker} takes 2 s after ${owner} was killed, whichever of them had dialled`,
    async (t) => {
      await using world = await recommendedNetwork()
      await world.login(world[owner], 'steve')
      await world.mesh.pass(1_000)
      world.mesh.crash(owner)
      const opening = world.open(world[asker], 'steve')
      t.equal(await world.outcomeAfter(1_900, opening), 'waiting')
      t.equal(await world.outcomeAfter(400, opening), 'in')
    },
  )

t.test('a restart is evidence too, although the new process does not answer', async (t) => {
  await using world = await recommendedNetwork()
  const { lobby, login, mesh, mine, open, outcomeAfter, start } = world
  await login(mine, 'steve')
  mesh.crash('mine', { losePower: true })
  await start('mine')
  await mesh.pass(20_000)
  mesh.cut('mine', 'lobby')
  mesh.cut('mine', 'hub')
  t.equal(await outcomeAfter(2_300, open(lobby, 'steve')), 'in')
})

t.test('the end of an earlier process says nothing about the one that has the player', async (t) => {
  await using world = await recommendedNetwork()
  const { lobby, login, mesh, mine, open, outcomeAfter, start } = world
  await login(mine, 'alex')
  await mesh.pass(1_000)
  mesh.crash('mine')
  await mesh.pass(1_000)
  mesh.cut('mine', 'lobby')
  mesh.cut('hub', 'lobby')
  await login(await start('mine'), 'steve')
  t.equal(await outcomeAfter(2_300, open(lobby, 'alex')), 'in')
  t.equal(await outcomeAfter(10_500, open(lobby, 'steve')), UNAVAILABLE)
})

t.test('the silence of a lost machine counts across logins, players and servers', async (t) => {
  await using world = await recommendedNetwork()
  const { hub, lobby, login, mesh, mine, open, outcomeAfter } = world
  for (const player of ['steve', 'alex']) await login(mine, player)
  mesh.crash('mine', { losePower: true })
  await t.rejects(login(lobby, 'steve'), { code: UNAVAILABLE, message: /take it over in (49|50) s/ })
  await mesh.pass(44_000)
  const opening = open(lobby, 'steve')
  t.equal(await outcomeAfter(4_000, opening), 'waiting')
  t.equal(await outcomeAfter(2_500, opening), 'in')
  const next = open(hub, 'alex')
  t.equal(await outcomeAfter(1_900, next), 'waiting', 'each take-over waits for takeOverAfterMs')
  t.equal(await outcomeAfter(400, next), 'in')
})

t.test('a save that is stored meanwhile restarts the silence', async (t) => {
  await using world = await recommendedNetwork()
  const { lobby, login, mesh, mine, open, outcomeAfter } = world
  const first = await login(mine, 'steve')
  for (const other of ['lobby', 'hub']) mesh.cut('mine', other)
  await t.rejects(login(lobby, 'steve'), { code: UNAVAILABLE })
  first.bag.items[DIAMOND] = 1
  await mesh.pass(55_000)
  t.equal(await outcomeAfter(10_500, open(lobby, 'steve')), UNAVAILABLE)
  await mesh.pass(50_000)
  t.equal((await login(lobby, 'steve')).diamonds(), 1)
})

t.test(
  'without the longer limit, a silent server keeps the save for timeoutMs, and the login succeeds',
  async (t) => {
    await using world = await recommendedNetwork()
    await world.login(world.mine, 'steve', RELEASED)
    world.mesh.crash('mine', { losePower: true })
    const opening = world.open(world.lobby, 'steve', RELEASED)
    t.equal(await world.outcomeAfter(8_500, opening), 'waiting')
    t.equal(await world.outcomeAfter(2_000, opening), 'in')
  },
)

t.test('a busy server keeps the save as long as a silent one', async (t) => {
  await using world = await recommendedNetwork()
  const { database, lobby, login, mesh, mine } = world
  const connection = {}
  await login(mine, 'steve', database.of('steve', connection))
  Object.assign(connection, { mode: 'away' })
  await t.rejects(login(lobby, 'steve'), { code: UNAVAILABLE, reason: 'busy' })
  await mesh.pass(120_000)
  // The store may have been away for everybody meanwhile, so only the time in which logins have waited counts.
  await t.rejects(login(lobby, 'steve', { timeoutMs: 45_000 }), { code: UNAVAILABLE })
  t.same((await login(lobby, 'steve')).session.awaitedServers, ['mine'])
  Object.assign(connection, { mode: 'up' })
})

t.test(
  'a server that outlives a take-over reports what had left the inventory outside storages',
  async (t) => {
    await using world = await recommendedNetwork()
    const { database, lobby, login, mesh, mine, warnings } = world
    const connection = {}
    const first = await login(mine, 'steve', database.of('steve', connection))
    Object.assign(connection, { mode: 'away' })
    first.vault.insert(DIAMOND, 10)
    first.bag.items[DIAMOND]! -= 30
    first.bag.items[EMERALD] = 5
    await mesh.pass(300)
    for (const other of ['lobby', 'hub']) mesh.cut('mine', other)
    const second = await login(lobby, 'steve', { timeoutMs: 70_000 })
    Object.assign(connection, { mode: 'up' })
    mesh.heal()
    await mesh.pass(30_000)
    t.same([second.diamonds(), inVault(lobby)], [64, 0])
    const reports = warnings.filter((text) => text.includes('may exist twice'))
    t.equal(reports.length, 1)
    t.match(
      reports[0],
      /^lobby has taken a save over, .* player:steve .* lost: 5 minecraft:emerald; .* twice: 30 minecraft:diamond\. If the former were crafted/,
    )
    t.equal(mine.saves.status.backlog().doubled, reports[0], 'doctor has it')
  },
)

t.test('with tiers, a silence counts from its beginning on every server', async (t) => {
  await using world = await recommendedNetwork({ tiersAbove: 3 })
  const { login, mesh, open, outcomeAfter, start } = world
  const edges = []
  for (const name of ['a', 'b', 'c', 'd']) edges.push(await start(name, { role: 'member' }))
  await mesh.pass(90_000)
  const [owner, ...askers] = edges.filter((node) => node.status().tier === 'edge')
  await login(owner!, 'steve')
  const stall = mesh.freeze(owner!.status().serverId, 20_000)
  const outcomes = askers.map((node) =>
    open(node, 'steve').then(
      () => 'in',
      ({ code }) => code,
    ),
  )
  await stall
  t.ok(askers.length > 0)
  t.same(
    await mesh.passUntil(Promise.all(outcomes)),
    askers.map(() => UNAVAILABLE),
  )
  t.equal(await outcomeAfter(5_000, open(askers[0]!, 'steve')), 'in')
})

t.test('a wait in an earlier split does not shorten the next one', async (t) => {
  await using world = await recommendedNetwork()
  const { lobby, login, mesh, mine } = world
  await login(mine, 'steve')
  for (const other of ['lobby', 'hub']) mesh.cut('mine', other)
  await mesh.pass(20_000)
  await t.rejects(login(lobby, 'steve'), { code: UNAVAILABLE })
  mesh.heal()
  await mesh.pass(45_000)
  for (const other of ['lobby', 'hub']) mesh.cut('mine', other)
  await t.rejects(login(lobby, 'steve'), { code: UNAVAILABLE })
})

t.test('a store that has used up the time of a login does not cost a healthy owner its save', async (t) => {
  await using world = await recommendedNetwork()
  const { database, lobby, login, mesh, mine, open } = world
  ;(await login(mine, 'steve', { ...RELEASED, autosaveMs: undefined })).bag.items[DIAMOND] = 0
  let recover = () => {}
  const recovery = new Promise<void>((resolve) => (recover = resolve))
  const { read } = database.of('steve')
  const opening = open(lobby, 'steve', { ...RELEASED, read: (context) => recovery.then(() => read(context)) })
  await mesh.pass(11_000)
  recover()
  t.equal((await mesh.passUntil(opening)).diamonds(), 0)
})

t.test('an idle session learns of a take-over although the player has logged out again', async (t) => {
  await using world = await recommendedNetwork()
  const { lobby, login, mesh, mine } = world
  const first = await login(mine, 'steve')
  for (const other of ['lobby', 'hub']) mesh.cut('mine', other)
  await mesh.passUntil((await login(lobby, 'steve', { timeoutMs: 70_000 })).session.close())
  mesh.heal()
  await mesh.pass(30_000)
  t.equal(first.session.signal.reason?.code, 'SCOPE_CLOSED')
})

t.test('the longer limit is checked', async (t) => {
  await using world = await recommendedNetwork()
  for (const options of [
    { takeOverAfterMs: undefined, takeOverSilentAfterMs: 60_000 },
    { takeOverSilentAfterMs: 60 },
    { takeOverSilentAfterMs: Number.NaN },
  ])
    await t.rejects(world.login(world.mine, 'steve', options), {
      code: 'INVALID_ARGUMENT',
      message: /takeOverSilentAfterMs/,
    })
})
