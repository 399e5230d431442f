import { setTimeout as delay } from 'node:timers/promises'
import t from 'tap'
import { type GameTest, testGame } from '../../src/testing.js'
import { type Counts, give, move } from './planted-game.js'

type Hero = { bag: Counts; gold: number; stats: { xp: number }; mail: Counts[]; jobs: number; isNew: boolean }
type Test = GameTest<Hero, never, Set<Hero>>

const gameOf = (defaults: '0.9' | '0.10') => ({
  defaults,
  player: {
    create: (): Hero => ({ bag: { ore: 500 }, gold: 100, stats: { xp: 0 }, mail: [], jobs: 0, isNew: true }),
    inventory: ({ bag }: Hero) => bag,
  },
})
const BRIEF = {
  game: gameOf('0.10'),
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
  t.test(`a test fails for ${what}, and under earlier defaults warns`, async (t) => {
    await t.rejects(testGame<Hero, never, Set<Hero>>({ ...BRIEF, actions }), { message })
    const emitted = t.capture(process, 'emitWarning')
    const { warnings } = await testGame<Hero, never, Set<Hero>>({ ...BRIEF, game: gameOf('0.9'), actions })
    t.match(warnings.join('\n'), message)
    t.equal(emitted().length, warnings.length)
  })

t.test('an action counts wherever and whenever it has moved items', async (t) => {
  const { actions, warnings } = await testGame<Hero, never, Set<Hero>>({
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
  t.strictSame(warnings, [])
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
