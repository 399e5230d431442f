/** A game whose deal spans two players and a chunk, and so two stores. */
import type { GameOptions, GameServer } from '../../src/server.js'
import { LOOPBACK, PATIENT } from './servers.js'

type Purse = { 'game:coin': number }
export type Market = GameServer<Purse, Purse>

const PURSE = {
  create: (): Purse => ({ 'game:coin': 100 }),
  inventory: (purse: Purse) => purse,
  session: PATIENT,
}
export const MARKET = { player: PURSE, chunk: PURSE } satisfies GameOptions<Purse, Purse>
export const HUB = { ...MARKET, found: true, listen: LOOPBACK } as const

export async function meet(game: Market) {
  const [buyer, seller, stall] = [
    await game.logIn('ann'),
    await game.logIn('bób'),
    await game.loadChunk('overworld/0,0'),
  ]
  const parties = [buyer, seller, stall]
  return {
    coins: () => parties.map(({ state }) => state['game:coin']),
    leaveStall: () => stall.session.close(),
    async deal() {
      game.together(
        parties.map(({ session }) => session),
        () => {
          buyer.state['game:coin'] -= 10
          seller.state['game:coin'] += 9
          stall.state['game:coin'] += 1
        },
      )
      await buyer.session.save()
    },
  }
}

export function coinsAfter(deals: number): number[] {
  return [100 - 10 * deals, 100 + 9 * deals, 100 + deals]
}
