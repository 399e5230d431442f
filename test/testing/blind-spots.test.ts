import { setTimeout as delay } from 'node:timers/promises'
import t from 'tap'
import { type GameTest, testGame } from '../../src/testing.js'
import { type Counts, give, move } from './planted-game.js'

type Hero = { bag: Counts; gold: number; stats: { xp: number }; mail: Counts[]; jobs: number; isNew: boolean }
type Test = GameTest<Hero, never, Set<Hero>>

const GAME = {
  player: {
    create: (): Hero => ({ bag: { ore: 500 }, gold: 100, stats: { xp: 0 }, mail: [], jobs: 0, isNew: true }),
    inventory: ({ bag }: Hero) => bag,
  },
}
const BRIEF = {
  game: GAME,
  seeds: 1,
  steps: 30,
  servers: 1,
  faults: [],
  shrinkRuns: 0,
  onProgress() {},
}
const deposit: Test['actions'][string] = ({ me }) => me.session.storage('guild').insert('ore', 1)

/** Each server keeps its characters, and calls `tick` for each of them ten times a second. */
const ticking = (
  tick: (hero: Hero, made: (items: Counts) => void) => void,
): Pick<Test, 'boot' | 'logIn'> => ({
  boot({ made, sleep }) {
    const world = new Set<Hero>()
    const loop = async () => {
      for (;;) {
        await sleep(100)
        for (const state of world) tick(state, (items) => made({ state }, items))
      }
    }
    void loop()
    return world
  },
  async logIn({ app, name, server, signal }) {
    const user = await server.logIn(name, { signal })
    app.add(user.state)
    signal.addEventListener('abort', () => app.delete(user.state))
    return user
  },
})

const blind: [string, Test['actions'], RegExp][] = [
  [
    'gold beside the bag',
    {
      pay({ me, other }) {
        me.state.gold -= 5
        other.state.gold += 5
      },
    },
    /would pass: player\.gold\..*hardly ever moved or made a counted item: pay\./s,
  ],
  [
    'fields that change together with counted items',
    {
      post({ me, ...turn }) {
        Object.assign(me.state, { isNew: false, stats: { xp: 1 }, mail: [...me.state.mail, { ore: 1 }] })
        deposit({ me, ...turn })
      },
    },
    /would pass: player\.mail, player\.stats\. /,
  ],
  [
    'a real timer after an await',
    {
      async bank(turn) {
        await turn.me.session.save()
        clearTimeout(setTimeout(() => {}, 60_000))
        deposit(turn)
      },
    },
    /real timers.*blind-spots\.test\.[jt]s:\d+.*sleep and now/,
  ],
  [
    'a promise of a real timer',
    { bank: (turn) => [delay(60_000, 0, { ref: false }), deposit(turn)] },
    /real timers.*blind-spots\.test/,
  ],
]

for (const [what, actions, message] of blind)
  t.test(`a test fails for ${what}`, async (t) => {
    await t.rejects(testGame<Hero, never, Set<Hero>>({ ...BRIEF, actions }), { message })
  })

t.test('an action counts wherever and whenever it has moved items', async (t) => {
  const { actions } = await testGame<Hero, never, Set<Hero>>({
    ...BRIEF,
    steps: 80,
    seeds: 2,
    notItems: ['jobs'],
    stock: { left: { ore: 100 } },
    ...ticking((hero, made) => {
      if (hero.jobs === 0) return
      hero.jobs -= 1
      give(hero.bag, 'bar', 1)
      made({ bar: 1 })
    }),
    actions: {
      deposit,
      order: ({ me }) => me.state.jobs++,
      bless({ made, now, other, sleep }) {
        const sinceMs = now()
        void sleep(200).then(() => {
          if (other.session.signal.aborted) return
          give(other.state.bag, 'gem', Math.round((now() - sinceMs) / 200))
          made(other, { gem: 1 })
        })
      },
      shift: ({ server: { node } }) =>
        node.storage('left').tryWithdraw('ore', 1) && node.storage('right').deposit('ore', 1),
    },
  })
  t.ok(actions.bless! > 0 && actions.shift! > 0)
})

t.test("a story shows the ticks that have moved items, and hides none of a name's characters", async (t) => {
  const failing = testGame<Hero, never, Set<Hero>>({
    ...BRIEF,
    players: ['a\u202enn'],
    ...ticking((hero) => move({ ore: 1 }, hero.bag, 'ore', 1)),
    actions: { ['x'.repeat(100_000)]: deposit },
  })
  const { message } = await failing.catch((error) => error)
  t.match(message, /^\d+ minecraft:ore duplicated\n.* s1 ticks, a\\u202enn \(\+\d minecraft:ore\)\n/s)
  t.ok(message.length < 50_000)
})

t.test('chance in a tick or in another save fails a test', async (t) => {
  let count = 0
  const test = testGame({
    ...BRIEF,
    game: {
      ...GAME,
      chunk: {
        create: (): Record<string, Counts> => ({ chest: { ore: 1 } }),
        inventories: (piles) => piles,
      },
    },
    async boot({ server, sleep }) {
      const chunk = await server.loadChunk('field')
      const shuffle = async () => {
        for (; ; await sleep(400)) {
          const [name, pile] = Object.entries(chunk.state)[0]!
          chunk.state[name] = {}
          Object.assign(chunk.state, { [`pile${count++}`]: pile })
        }
      }
      void shuffle()
      return chunk
    },
    actions: {
      drop: ({ app, me, server }) =>
        server.together([me.session, app.session], () => {
          me.state.bag.ore! -= 1
          app.state[`pile${count++}`] = { ore: 1 }
        }),
    },
  })
  await t.rejects(test, { message: /Seed 1 does not repeat/ })
})

const chestOf = (ore: number) => `game:chest{items:[{id:"game:box",items:[{count:${ore},id:"ore",slot:0}]}]}`

/** A player packs ore into a box, which is in a chest. */
function packing(taken: number, more: Partial<Test> = {}) {
  const { player } = GAME
  const create = () => ({ ...player.create(), bag: { ore: 500, [chestOf(1)]: 1 } })
  return testGame<Hero, never, Set<Hero>>({
    ...BRIEF,
    game: { player: { ...player, create } },
    actions: {
      pack({ me: { state } }) {
        const [chest] = Object.entries(state.bag).find(([item, amount]) => item.includes('chest') && amount)!
        delete state.bag[chest]
        state.bag[chestOf(Number(/count:(\d+)/.exec(chest)![1]) + 5)] = 1
        state.bag.ore! -= taken
      },
    },
    ...more,
  })
}

t.test('the contents of boxes are counted', async (t) => {
  await t.rejects(packing(0), { message: /^\d+ minecraft:ore duplicated/ })
  await t.rejects(packing(6), { message: /^\d+ minecraft:ore lost/ })
  await t.resolves(packing(5))
  await t.resolves(packing(0, { notItems: ['items'] }))
  const countAs: Test['countAs'] = ({ id, text }) => (id.startsWith('game:') ? id : text)
  await t.resolves(packing(5, { countAs }))
})

t.test('a correct game passes with full and stalled disks', async (t) => {
  const { faults } = await testGame<Hero, never, Set<Hero>>({
    ...BRIEF,
    seeds: 3,
    steps: 100,
    servers: 3,
    faults: ['full disk', 'stalled disk'],
    actions: {
      bank: ({ me: { session } }) => void session.storage('guild').insert('ore', 3),
      fetch: async ({ me: { session } }) => void (await session.storage('guild').take('ore', 2)),
    },
  })
  t.ok(faults['full disk']! > 0 && faults['stalled disk']! > 0)
})

t.test('a misspelt worth is named, and a price that no seed needs is not', async (t) => {
  const minting = (item: string, worth: Counts) =>
    testGame<Hero, never, Set<Hero>>({
      ...BRIEF,
      worth,
      actions: {
        mint({ made, me }) {
          give(me.state.bag, item, 1)
          made(me, { [item]: 1 })
        },
      },
    })
  await t.rejects(minting('ore', { ores: 1 }), { message: /without a worth.*: minecraft:ore\. .*: ores\./ })
  await t.resolves(minting('ore', { ore: 0, gem: 9 }))
  await t.rejects(minting(chestOf(2), { ore: 1 }), { message: /profit of 2.*an earlier step has used up/ })
})
