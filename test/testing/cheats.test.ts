import t from 'tap'
import { slotContainer } from '../../src/server.js'
import { type GameTest, testGame } from '../../src/testing.js'

type Bag = { coin: number; sword: number; dirt: number }
type Actions = GameTest<Bag>['actions']

const spaceFor = (bag: Bag) => Math.max(0, 1_000 - bag.coin - bag.sword - bag.dirt)
const player = { create: () => ({ coin: 100, sword: 5, dirt: 0 }), inventory: (bag: Bag) => bag, spaceFor }
const BRIEF = {
  game: { player },
  worth: { coin: 1, sword: 8 },
  ...{ seeds: 2, steps: 100, servers: 1, faults: [], shrinkRuns: 0, onProgress() {} },
} as const

const isCount = (amount: number) => Number.isSafeInteger(amount) && amount > 0

/** Each game is correct unless its flaw is planted. */
const games: [string, (hasFlaw: boolean) => Actions, RegExp][] = [
  [
    'a payment to oneself',
    (hasFlaw) => ({
      pay: ({ anyone, me, server }) =>
        server.together([me.session, anyone.session], () => {
          const had = anyone.state.coin
          if (me.state.coin === 0) return
          me.state.coin -= 1
          anyone.state.coin = (hasFlaw ? had : anyone.state.coin) + 1
        }),
    }),
    /coin duplicated.*(\w+) on s1: pay with \1 \(\+1/s,
  ],
  [
    'an amount that is no count',
    (hasFlaw) => ({
      pay({ amount, me, other, server }) {
        const coins = amount(5)
        if (coins < 0 || me.state.coin < coins || !(hasFlaw || isCount(coins))) return
        server.together([me.session, other.session], () => {
          me.state.coin -= coins
          other.state.coin += coins
        })
      },
      deposit: ({ amount, me }) => me.session.storage('guild').insert('coin', amount(2)),
    }),
    /that is no count.*sending (NaN|\d\.5)/s,
  ],
  [
    'a negative amount',
    (hasFlaw) => ({
      pay({ amount, me, other, server }) {
        const coins = amount(5)
        if (!Number.isSafeInteger(coins) || me.state.coin < coins || (coins < 0 && !hasFlaw)) return
        server.together([me.session, other.session], () => {
          me.state.coin -= coins
          other.state.coin += coins
        })
      },
    }),
    /is overdrawn.*sending -\d+/s,
  ],
  [
    'a full bag',
    (hasFlaw) => ({
      hoard: ({ fill, me }) => fill(me, 'dirt'),
      pay: ({ me, other, server }) =>
        server.together([me.session, other.session], () => {
          const fitting = Math.min(5, me.state.coin, spaceFor(other.state))
          other.state.coin += fitting
          if (fitting === Math.min(5, me.state.coin) || !hasFlaw) me.state.coin -= fitting
        }),
    }),
    /coin duplicated.*hoard \(\+\d+ minecraft:dirt\)/s,
  ],
  [
    'a round of buying and selling with a profit',
    (hasFlaw) => ({
      trade({ made, me, pick }) {
        const [sword, coin] = pick([
          [1, -10],
          [-1, hasFlaw ? 11 : 8],
        ] as const)
        if (me.state.sword + sword < 0 || me.state.coin + coin < 0) return
        me.state.sword += sword
        made(me, { sword })
        me.state.coin += coin
        made(me, { coin })
      },
      loot({ made, me }) {
        me.state.coin += 1
        made(me, { coin: 1 }, { gift: true })
      },
    }),
    /^trade makes a profit of 3, with \+11 minecraft:coin, -1 minecraft:sword\n/,
  ],
]

for (const [flaw, actionsOf, message] of games)
  t.test(`testGame finds ${flaw}, and passes the mended game`, async (t) => {
    await t.rejects(testGame<Bag>({ ...BRIEF, actions: actionsOf(true) }), { message })
    await t.resolves(testGame<Bag>({ ...BRIEF, actions: actionsOf(false) }))
  })

t.test('fill fills slots, and only the inventory that it names', async (t) => {
  type Slots = ({ item: string; amount: number } | null)[]
  const slots = (list: Slots) =>
    slotContainer(list, {
      size: list.length,
      read: (slot) => slot,
      make: ({ text }, amount) => ({ item: text, amount }),
      stackSize: () => 64,
    })
  await testGame({
    ...BRIEF,
    game: {
      player: {
        create: () => ({ bag: [null, null] as Slots, worn: [null] as Slots }),
        inventories: ({ bag, worn }) => ({ bag: slots(bag), worn: slots(worn) }),
      },
    },
    actions: { hoard: ({ fill, me }) => fill(me, 'dirt', { by: 'bag' }) },
    seeds: 1,
    check: ({ players }) =>
      t.match(players.ann, { items: { 'minecraft:dirt': 128 }, state: { worn: [null] } }),
  })
})

t.test('what cannot be played is refused', async (t) => {
  const unlimited = {
    player: { create: player.create, inventory: player.inventory },
  } as const
  const cases: [Partial<GameTest<Bag, never>>, RegExp][] = [
    [{ steps: 1e9 }, /steps must be at most/],
    [{ worth: { coin: Number.NaN } }, /worth must give numbers/],
    [{ notItems: 'xp' as never }, /notItems must be a list/],
    [{ game: unlimited }, /no inventory of that player has a limit/],
    [{ actions: { pay: ({ amount }) => amount(0) } }, /largest honest amount/],
  ]
  for (const [options, message] of cases)
    await t.rejects(
      testGame<Bag>({ ...BRIEF, actions: { hoard: ({ fill, me }) => fill(me, 'dirt') }, ...options }),
      { message },
    )
})
