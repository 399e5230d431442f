import { log } from 'node:console'
import { testGame } from 'silo-mesh/testing'

type Hero = { bag: { coin: number } }

// In your project, import these from the game: the options of its startServer, and its own logic.
const game = {
  defaults: '0.10',
  player: { create: (): Hero => ({ bag: { coin: 100 } }), inventory: (hero: Hero) => hero.bag },
} as const

function pay(from: Hero, to: Hero, amount: number) {
  if (from.bag.coin < amount) return
  from.bag.coin -= amount
  to.bag.coin += amount
}

const report = await testGame({
  game,
  seeds: 5, // The default is 100.
  actions: {
    loot({ me, made }) {
      me.state.bag.coin += 3
      made(me, { coin: 3 })
    },
    deposit: ({ me, int }) => me.session.storage('guild').insert('coin', int(1, 20)),
    withdraw: ({ me, int }) => me.session.storage('guild').take('coin', int(1, 20)),
    trade: ({ server, me, other }) =>
      server.together([me.session, other.session], () => pay(me.state, other.state, 5)),
  },
})
log('exact in', report.seeds, 'seeds')
