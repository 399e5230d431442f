import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import type { Run } from '../../run/run.js'
import { pauseOf } from '../attempt.js'
import { confirm, deal, type Party } from './moves.js'
import type { Town } from './town.js'

/** In a healed mesh, this is time enough for a group to be cut and sent. */
const CUT_MS = 600

/**
 * A player gets into a second cut while the first still waits for a partner's row, and the second must not overtake it (U13).
 * Few storms bring that about, since the player has to join a group that is older than the first cut. Call it when all saves are closed.
 */
export function overlapCuts(run: Run, town: Town, random: SeededRandom): Promise<void> {
  const game = town.games.get(0)!
  const logIn = async (number: number): Promise<Party> => {
    const id = town.players[number]!
    const { session, state } = await game.logIn(id)
    return { id, session, state }
  }
  const trade = (player: Party, partner: Party) => {
    deal(run, game, player, [partner], random)
    return pauseOf(game.node, CUT_MS)
  }
  const play = async () => {
    const parties = await Promise.all([logIn(0), logIn(1), logIn(2), logIn(3)])
    const [seller, buyer, latecomer, slowPartner] = parties
    const unlockSeller = town.database.lockAgainstCuts(seller.id)
    const unlockSlowPartner = town.database.lockAgainstCuts(slowPartner.id)
    await trade(seller, buyer)
    // Their second deal begins the older group, which has to wait for the cut of their first.
    await trade(seller, buyer)
    await trade(latecomer, slowPartner)
    await trade(latecomer, buyer)
    unlockSeller()
    await pauseOf(game.node, CUT_MS)
    unlockSlowPartner()
    for (const party of parties) await confirm(run, party, 'save')
    for (const { session } of parties) await session.close()
  }
  return new Promise((resolve) => run.cluster.within(run.cluster.servers[0]!, () => resolve(play())))
}
