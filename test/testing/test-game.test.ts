import t from 'tap'
import { type GameTest, TestMesh, testGame } from '../../src/testing.js'
import { COIN, type Counts, give, move } from './planted-game.js'

type Hero = { bag: Counts }

const description = { create: (): Hero => ({ bag: { [COIN]: 100 } }), inventory: ({ bag }: Hero) => bag }
const game = { player: description } as const
const BRIEF = { game, seeds: 1, steps: 30, shrinkRuns: 0, onProgress() {} }
const actions: GameTest<Hero>['actions'] = {
  deposit: ({ int, me }) => me.session.storage('guild').insert(COIN, int(1, 20)),
  withdraw: ({ int, me }) => me.session.storage('guild').take(COIN, int(1, 20)),
}

t.test('a failure has a shrunk story, and a seed that repeats it', async (t) => {
  const wrong: GameTest<Hero> = {
    ...BRIEF,
    seed: 2,
    shrinkRuns: 40,
    actions: { loot: ({ me }) => give(me.state.bag, COIN, 3), ...actions },
  }
  const { message, seed } = await testGame({ ...wrong, seeds: 5 }).catch((error) => error)
  t.match(message.split('\n'), [
    /^3 game:coin duplicated$/,
    /^$/,
    /logs in on s\d, with 100 game:coin$/,
    /: loot \(\+3 game:coin\)$/,
    /everybody leaves/,
    /in the end, \w+ has 103 game:coin$/,
    /^$/,
    `Repeat this with { seed: ${seed} }.`,
  ])
  await t.rejects(testGame({ ...wrong, seed, shrinkRuns: 0 }), { message: /^\d+ game:coin duplicated/ })
})

t.test('a story shows a move between the inventories of one player', async (t) => {
  const failing = testGame<Record<'bag' | 'bank', Counts>>({
    ...BRIEF,
    game: {
      ...game,
      player: { create: () => ({ bag: { [COIN]: 100 }, bank: {} }), inventories: (state) => state },
    },
    actions: { deposit: ({ me }) => move(me.state.bag, me.state.bank, COIN, 5) },
    check: () => Promise.reject(new Error('any rule')),
  })
  await t.rejects(failing, {
    message: /: deposit \(-5 game:coin in bag, \+5 game:coin in bank\)\n/,
    operator: 'fail',
  })
})

t.test('a negative amount does not balance the coins that were made out of it', async (t) => {
  const pay = (from: Hero, to: Hero) => {
    from.bag[COIN]! -= 500
    to.bag[COIN]! += 500
  }
  const onCredit: GameTest<Hero> = {
    ...BRIEF,
    faults: [],
    servers: 1,
    actions: { pay: ({ me, other }) => pay(me.state, other.state) },
  }
  await t.rejects(testGame(onCredit), { message: /is overdrawn, with -\d+ game:coin/ })
  await t.resolves(testGame({ ...onCredit, allowOverdrafts: true }))

  const inDeal: GameTest<Hero>['actions'] = {
    pay({ me, other, server }) {
      try {
        server.together([me.session, other.session], () => pay(me.state, other.state))
      } catch {
        // The test fails although the game hides the error.
      }
    },
  }
  await t.rejects(testGame({ ...onCredit, actions: inDeal, allowOverdrafts: true }), {
    message: /has -400 of game:coin after a deal/,
  })
})

t.test('a test that shows nothing does not pass', async (t) => {
  let calls = 0
  const cases: [Partial<GameTest<Hero>>, RegExp][] = [
    [{ actions: {} }, /actions must name/],
    [{ seeds: 0 }, /seeds must be a whole number/],
    [{ faults: ['meteor' as never] }, /faults must be/],
    [
      {
        seeds: 10,
        steps: 12,
        faults: [],
        actions: { ...actions, idle: ({ sleep }) => sleep(300) },
        stock: { guild: { [COIN]: 50 } },
      },
      /moved or made a counted item: idle\./,
    ],
    [
      { actions: { drift: ({ me }) => me.session.storage('guild').insert(COIN, ++calls) } },
      /does not repeat/,
    ],
    [
      { actions: { typo: ({ me }) => me.session.storage('guild').insert(COIN, -1) } },
      /^typo threw InvalidArg/,
    ],
    [{ check: () => Promise.reject(new Error('stranded')) }, /^check threw Error: stranded/],
    [{ signal: AbortSignal.abort() }, /aborted/],
  ]
  for (const [options, message] of cases)
    await t.rejects(testGame({ ...BRIEF, actions, ...options }), { message })
})

t.test('the game sees no tally, in its states or in its store', async (t) => {
  const seen = new Set<string>()
  const look = (state: unknown) => seen.add(Object.keys(state as object).join())
  await testGame({
    ...BRIEF,
    game: {
      ...game,
      saves: 'postgres://unused',
      stopOnSignal: false,
      player: { ...description, store: 'heroes', revive: (saved) => look(saved) && saved },
    },
    actions: {
      async loot({ made, me, name, server }) {
        give(me.state.bag, COIN, 3)
        made(me, { [COIN]: 3 })
        look((await server.players.of(name).read<{ state: Hero }>())!.state.state)
      },
    },
    check: ({ players }) => Object.values(players).map(({ state }) => look(state)),
  })
  t.same([...seen], ['bag'])
})

t.test('hoppers, transfers and the storages of worlds are counted', async (t) => {
  const at = (x: number, y: number) => ({ world: 'overworld', position: { x, y, z: 0 } })
  const uuid = (kind: number, x: number) => `00000000-0000-4000-8000-0000000000${kind}${x}`
  let arrived = 0
  await testGame({
    ...BRIEF,
    seeds: 3,
    steps: 120,
    game: { ...game, chunk: description, worlds: ['overworld'] },
    async boot({ server, serverId }) {
      const { anchors, containerTransfers, transfers } = server.node
      const x = Number(serverId.slice(1))
      if (!containerTransfers.peek(uuid(4, x))) {
        await anchors.create({ id: uuid(1, x), storage: 'guild', ...at(x, 1) })
        await anchors.create({ id: uuid(2, x), storage: 'silo', ownWorld: true, ...at(x, 2) })
        await transfers.create({ id: uuid(3, x), from: uuid(1, x), to: uuid(2, x), items: [COIN], rate: 2 })
        await containerTransfers.create({
          id: uuid(4, x),
          anchor: uuid(1, x),
          direction: 'input',
          ...at(x, 3),
        })
      }
      const chunk = await server.loadChunk(serverId)
      await chunk.attach(undefined, at(x, 3))
      return chunk
    },
    actions: {
      fill: ({ app, me, server }) =>
        server.together([me.session, app.session], () => move(me.state.bag, app.state.bag, COIN, 5)),
      withdraw: ({ me }) => me.session.storage('guild').take(COIN, 3),
    },
    check({ storages }) {
      arrived += storages['overworld/silo']?.[COIN] ?? 0
    },
  })
  t.ok(arrived > 0)
})

t.test('a TestMesh has timers that die with their server, and a database that can go away', async (t) => {
  await using mesh = new TestMesh({ databaseMs: 10 })
  const server = await mesh.startServer('a', game)
  const { session, state } = await mesh.passUntil(server.logIn('ann'))
  mesh.cutDatabase('a')
  await t.rejects(mesh.passUntil(server.logIn('bob')), { message: /cut this server off/ })
  mesh.heal()
  give(state.bag, COIN, 1)
  await mesh.passUntil(session.save())
  const fired: number[] = []
  for (const ms of [10, 1_000]) void mesh.sleep('a', ms).then(() => fired.push(ms))
  await mesh.pass(100)
  mesh.crash('a')
  const again = await mesh.startServer('a', game)
  await mesh.pass(2_000)
  t.same([fired, (await mesh.passUntil(again.logIn('ann'))).state.bag], [[10], { [COIN]: 101 }])
})
