import { log } from 'node:console'
import { testGame } from 'silo-mesh/testing'

type Bag = { coin: number; sword: number; dirt: number }
type Chest = { bag: Bag }
type Hero = Chest & { xp: number }

// In your project, import these from the game: the options of its startServer, and its own logic.
const spaceIn = ({ bag }: Chest) => Math.max(0, 500 - bag.coin - bag.sword - bag.dirt)
const game = {
  player: {
    create: (): Hero => ({ xp: 0, bag: { coin: 100, sword: 0, dirt: 0 } }),
    inventory: (hero: Hero) => hero.bag,
    spaceFor: (hero: Hero) => spaceIn(hero),
  },
  chunk: {
    create: (): Chest => ({ bag: { coin: 0, sword: 0, dirt: 0 } }),
    inventory: (chest: Chest) => chest.bag,
    spaceFor: spaceIn,
  },
} as const

const isCount = (amount: number) => Number.isSafeInteger(amount) && amount > 0

function pay(from: Chest, to: Chest, amount: number) {
  if (!isCount(amount) || from.bag.coin < amount || spaceIn(to) < amount) return
  from.bag.coin -= amount
  to.bag.coin += amount
}

function slayRat(hero: Hero) {
  const coin = Math.min(3, spaceIn(hero))
  hero.bag.coin += coin
  hero.xp += 1
  return { coin }
}

/** This and `sell` return what the shop has given and taken. */
function buy({ bag }: Hero, count: number) {
  if (!isCount(count) || bag.coin < 10 * count) return {}
  bag.coin -= 10 * count
  bag.sword += count
  return { coin: -10 * count, sword: count }
}

function sell(hero: Hero, count: number) {
  if (!isCount(count) || hero.bag.sword < count || spaceIn(hero) < 5 * count) return {}
  hero.bag.sword -= count
  hero.bag.coin += 6 * count
  return { coin: 6 * count, sword: -count }
}

const report = await testGame({
  game,
  seeds: 10, // The default is 100.
  worth: { coin: 1, sword: 8 }, // The shop sells a sword for 10, and buys it for 6.
  notItems: ['xp'],
  boot: ({ server, serverId }) => server.loadChunk(`chest:${serverId}`),
  actions: {
    loot: ({ me, made }) => made(me, slayRat(me.state), { gift: true }),
    hoard: ({ me, fill }) => fill(me, 'dirt'),
    cram: ({ app: chest, fill }) => fill(chest, 'dirt'),
    buy: ({ me, made, amount }) => made(me, buy(me.state, amount(3))),
    sell: ({ me, made, amount }) => made(me, sell(me.state, amount(3))),
    deposit: ({ me, amount }) => me.session.storage('guild').insert('coin', amount(20)),
    withdraw: ({ me, amount }) => me.session.storage('guild').take('coin', amount(20)),
    trade: ({ server, me, anyone, amount }) =>
      server.together([me.session, anyone.session], () => pay(me.state, anyone.state, amount(20))),
    stash: ({ server, me, app: chest, amount }) =>
      server.together([me.session, chest.session], () => pay(me.state, chest.state, amount(20))),
  },
})
log('exact in', report.seeds, 'seeds')
