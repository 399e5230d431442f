import { SaveOwnerUnavailableError } from '../../../src/base/model/errors.js'
import type { GameServer, LoggedIn } from '../../../src/server/game-server.js'
import type { DealerState } from '../../run/dealers.js'
import type { Run } from '../../run/run.js'
import { pauseOf } from '../attempt.js'
import { untilItComesAbout } from '../come-about.js'
import { cutBetween } from '../cut-between.js'
import { setSaveable } from './moves.js'
import type { Town } from './town.js'

/** Nobody else uses this storage or counts this item. */
const GUILD = 'guild'
const TOKEN = 'sim:token'
const TOKENS = 10
/** A healed mesh needs a few round trips for a take, and a chunk's own save is half a minute away. */
const TAKE_MS = 5_000
const ENDED_WITHIN_MS = 12_000
const STARTED_WITHIN_MS = 30_000
const SPREAD_MS = 1_500

type Game = GameServer<DealerState, DealerState>

/**
 * Unsaved insertions lock nothing for long in a healed mesh (U15). A take gets what a chunk on another server has just made. A cheat takes those items,
 * puts them back unsaved, stays online and never returns. An honest player is told so at once, and gets them once the cheat has been ended.
 */
export async function attemptHeist(run: Run, town: Town): Promise<void> {
  const [here, there] = town.hosts as [number, number]
  const on = stepsIn(run, town)
  const take = (server: number, { session }: LoggedIn<DealerState>, expected: number) =>
    on(server, async ({ node }) => {
      await pauseOf(node, SPREAD_MS)
      const untilUs = run.nowUs + TAKE_MS * 1_000
      const { amount, shortfall } = await session
        .storage(GUILD, { by: 'bag' })
        .take(TOKEN, TOKENS, { timeoutMs: 2 * TAKE_MS })
      if (run.nowUs > untilUs) run.fail('U15', `a take has waited for more than ${TAKE_MS} ms`, server)
      if (Number(amount) !== expected || Number(shortfall?.locked?.unsaved ?? 0) !== TOKENS - expected)
        run.fail(
          'U15',
          `a take gets ${amount} items, and should get ${expected}: ${shortfall?.message}`,
          server,
        )
    })

  const cheat = await on(there, (game) => game.logIn('cheat', { onSaveFailed: () => {} }))
  const honest = await on(here, (game) => game.logIn('honest'))
  const mint = await on(here, (game) => game.loadChunk('mint'))
  mint.state.boxes.chest![TOKEN] = TOKENS
  await on(here, async () => mint.session.storage(GUILD, { by: 'chest' }).insert(TOKEN, TOKENS))
  setSaveable(cheat.state, false)
  await take(there, cheat, TOKENS)
  await on(there, async () => cheat.session.storage(GUILD, { by: 'bag' }).insert(TOKEN, TOKENS))
  await take(here, honest, 0)
  await untilItComesAbout(run, 'U15', 'a cheat has not been ended', ENDED_WITHIN_MS, () =>
    cheat.session.signal.aborted ? undefined : 'its session is open',
  )
  await take(here, honest, TOKENS)
  await on(here, () => Promise.all([honest.session.close(), mint.session.close()]))
}

/** A server crashes with an unsaved insertion, and is asked for that save before it can reach any peer. Few storms last long enough for that. */
export async function restartAlone(run: Run, town: Town): Promise<void> {
  const { cluster } = run
  const on = stepsIn(run, town)
  const number = town.hosts.at(-1)!
  const [server, former] = [cluster.servers[number]!, town.games.get(number)]
  await on(number, async (game) => {
    const { session, state } = await game.logIn('cheat')
    setSaveable(state, false)
    state.boxes.bag![TOKEN] = TOKENS
    await session.storage(GUILD, { by: 'bag' }).insert(TOKEN, TOKENS).durable
  })
  const heal = cutBetween(
    run,
    [server],
    cluster.servers.filter((other) => other !== server),
  )
  cluster.after(0, () => {
    server.kill()
    cluster.after(1, () => server.start())
  })
  await untilItComesAbout(run, 'U15', 'a server has not restarted', STARTED_WITHIN_MS, () =>
    town.games.get(number) === former ? `s${number} is down` : undefined,
  )
  const visit = async (game: Game) => (await game.logIn('cheat')).session.close()
  await on(number, visit).catch((error: unknown) => {
    if (!(error instanceof SaveOwnerUnavailableError)) throw error
  })
  heal()
  await on(number, (game) => game.node.ready.then(() => visit(game)))
}

/** Returns a function that runs a step in the process of a server. */
export function stepsIn({ cluster }: Run, { games }: Town) {
  return <Result>(server: number, step: (game: Game) => Promise<Result>) =>
    new Promise<Result>((resolve) =>
      cluster.within(cluster.servers[server]!, () => resolve(step(games.get(server)!))),
    )
}
