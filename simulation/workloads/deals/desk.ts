import { requireNothingToRestore } from '../../checkers/deals-recorded.js'
import { ORE } from '../../run/dealers.js'
import type { Run } from '../../run/run.js'
import { pauseOf } from '../attempt.js'
import type { Town } from './town.js'

const POLL_MS = 500

/** Every player claims a loss at the support desk. Call it when all saves are closed. */
export function claimLosses(run: Run, town: Town): Promise<void> {
  const { node, saves } = town.games.get(0)!
  const claimAll = async () => {
    await loseDeal(town)
    for (const player of town.players) await requireNothingToRestore(run, node, saves, player)
  }
  return new Promise((resolve) => run.cluster.within(run.cluster.servers[0]!, () => resolve(claimAll())))
}

/** Few storms leave a deal that has its lines and is never stored, so this makes one. */
async function loseDeal({ database, games, players }: Town): Promise<void> {
  const game = games.get(0)!
  const [giver, friend] = [await game.logIn(players[0]!), await game.logIn(players[1]!)]
  const sessions = [giver.session, friend.session]
  database.rejectsCuts = true
  game.together(sessions, () => {
    giver.state.boxes.bag![ORE]! -= 1
    friend.state.boxes.bag![ORE]! += 1
  })
  while (!giver.session.signal.aborted) await pauseOf(game.node, POLL_MS)
  database.rejectsCuts = false
  for (const player of players.slice(0, 2)) await (await game.logIn(player)).session.close()
}
