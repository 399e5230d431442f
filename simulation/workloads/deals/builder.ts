import { ConflictError } from '../../../src/base/model/errors.js'
import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import type { RestoreOptions } from '../../../src/node/api/players.js'
import type { GameServer } from '../../../src/server/game-server.js'
import type { Counts, DealerState } from '../../run/dealers.js'
import type { Run } from '../../run/run.js'
import { pauseOf } from '../attempt.js'
import { stepsIn } from './heist.js'
import type { Town } from './town.js'

/** Nobody else uses this player, storage or chunk, or counts these items. */
const [BUILDER, YARD, SITE] = ['builder', 'yard', 'site']
const [STONE, BRICK, TOOL] = ['sim:stone', 'sim:brick', 'sim:tool']
const STONES_A_BRICK = 4
const ROUNDS = 3
/** The ledgers can then tell the earlier save from the moves that follow it. */
const APART_MS = 1_000

type Game = GameServer<DealerState, DealerState>

/** What a day's work has left, counted in stones. */
interface Day {
  readonly to: string
  readonly earlier: Counts
  readonly present: Counts
  /** What storages and deals have brought, less what they have got. */
  readonly brought: number
}

const worthOf = (bag: Counts) => (bag[STONE] ?? 0) + STONES_A_BRICK * (bag[BRICK] ?? 0)

/**
 * A builder fetches, places, picks up, crafts, banks and uses up stone, loses a tool, and is restored without consent (G6). That must
 * return the tool, raise no kind above the earlier save, and destroy no stone that the builder has come by honestly.
 */
export async function restoreBuilder(run: Run, town: Town, random: SeededRandom): Promise<void> {
  const on = stepsIn(run, town)
  const draw = random.fork('builder')
  for (let round = 0; round < ROUNDS; round++)
    await on(town.hosts[0]!, async (game) => restore(run, game, await work(game, draw)))
}

async function work(game: Game, random: SeededRandom): Promise<Day> {
  const { node } = game
  node.storage(YARD).deposit(STONE, 500)
  const first = await game.logIn(BUILDER)
  const earlier = { [STONE]: random.integer(0, 12), [BRICK]: random.integer(0, 1), [TOOL]: 1 }
  Object.assign(first.state.boxes.bag!, earlier)
  await first.session.close()
  await pauseOf(node, APART_MS)
  const to = (await game.players.earlier(BUILDER))[0]!.id

  const [{ session, state }, site] = [await game.logIn(BUILDER), await game.loadChunk(SITE)]
  const add = (item: string, amount: number) => {
    state.boxes.bag![item] = (state.boxes.bag![item] ?? 0) + amount
  }
  const stones = () => state.boxes.bag![STONE] ?? 0
  const yard = session.storage(YARD, { by: 'bag' })
  let brought = 0
  const deeds: (() => unknown)[] = [
    async function withdraw() {
      brought += Number((await yard.take(STONE, random.integer(4, 20))).amount)
    },
    function useUp() {
      add(STONE, -random.integer(0, stones()))
    },
    function placeBreakAndPickUp() {
      if (stones() === 0) return
      add(STONE, -1)
      site.state.boxes.chest![STONE] = 1
      game.together([session, site.session], () => {
        site.state.boxes.chest![STONE] = 0
        add(STONE, 1)
      })
      brought += 1
    },
    function craft() {
      const bricks = Math.floor(stones() / STONES_A_BRICK)
      add(STONE, -STONES_A_BRICK * bricks)
      add(BRICK, bricks)
    },
    function bank() {
      brought -= Number(yard.insert(STONE, random.integer(1, 4)).amount)
    },
  ]
  await deeds[0]!()
  for (let count = random.integer(1, 6); count > 0; count--) await random.pick(deeds)()
  add(TOOL, -1)
  await Promise.all([session.close(), site.session.close()])
  await pauseOf(node, APART_MS)
  return { to, earlier, present: { ...state.boxes.bag }, brought }
}

async function restore(run: Run, game: Game, day: Day): Promise<void> {
  const { brought, earlier, present, to } = day
  const { players } = game.node
  const options: RestoreOptions = { to, saves: { ...game.saves, keepsDeals: true, withholdsExcess: true } }
  const { excess, uncovered } = await players.planRestore(BUILDER, options)
  if (uncovered.length > 0) return
  const wasRefused = await players.restore(BUILDER, options).then(
    () => false,
    (error: unknown) => (error instanceof ConflictError ? true : Promise.reject(error)),
  )
  if (wasRefused) await players.restore(BUILDER, { ...options, pattern: TOOL })
  if (excess.length > 0)
    run.coverage.count('deals', wasRefused ? 'restore refused for its excess' : 'restore without its excess')

  const { session, state } = await game.logIn(BUILDER)
  const bag = { ...state.boxes.bag }
  await session.close()
  run.checked('G6')
  const fail = (what: string) =>
    run.fail(
      'G6',
      `a restore ${what}, and leaves ${JSON.stringify(bag)} after ${JSON.stringify(day)}`,
      undefined,
    )
  if (bag[TOOL] !== 1) fail('does not return the lost tool')
  if (wasRefused && (present[BRICK] ?? 0) <= earlier[BRICK]!)
    fail('needs consent although nothing was crafted')
  for (const item of [STONE, BRICK])
    if ((bag[item] ?? 0) > Math.max(earlier[item]!, present[item] ?? 0)) fail(`multiplies ${item}`)
  if (worthOf(bag) < Math.min(worthOf(present), worthOf(earlier) + brought)) fail('destroys what was crafted')
}
