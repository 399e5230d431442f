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
const RESTORES = 2
/** The ledgers can then tell the earlier save from the moves that follow it. */
const APART_MS = 1_000

type Game = GameServer<DealerState, DealerState>

/** What a day's work has left, counted in stones. */
interface Day {
  readonly to: string
  readonly earlier: Counts
  readonly present: Counts
  /** The stones that have ceased to exist. */
  readonly usedUp: number
}

const worthOf = (bag: Counts) => (bag[STONE] ?? 0) + STONES_A_BRICK * (bag[BRICK] ?? 0)

/**
 * A builder fetches, places, picks up, crafts, banks and uses up stone, loses a tool, and is restored without consent (G6). That must
 * return the tool. The stones in the bag, the bricks and the yard are counted before and after: none may vanish, and however often the
 * restore is repeated, no more may appear than were used up, or than the earlier save had.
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
  let usedUp = 0
  const deeds: (() => unknown)[] = [
    async function withdraw() {
      await yard.take(STONE, random.integer(4, 20))
    },
    function useUp() {
      const amount = random.integer(0, stones())
      add(STONE, -amount)
      usedUp += amount
    },
    function placeBreakAndPickUp() {
      if (stones() === 0) return
      add(STONE, -1)
      site.state.boxes.chest![STONE] = 1
      game.together([session, site.session], () => {
        site.state.boxes.chest![STONE] = 0
        add(STONE, 1)
      })
    },
    function craft() {
      const bricks = Math.floor(stones() / STONES_A_BRICK)
      add(STONE, -STONES_A_BRICK * bricks)
      add(BRICK, bricks)
    },
    function bank() {
      yard.insert(STONE, random.integer(1, 24))
    },
  ]
  await deeds[0]!()
  for (let count = random.integer(1, 6); count > 0; count--) await random.pick(deeds)()
  add(TOOL, -1)
  await Promise.all([session.close(), site.session.close()])
  await pauseOf(node, APART_MS)
  return { to, earlier, present: { ...state.boxes.bag }, usedUp }
}

/** Restores the builder without consent, and again after each visit to the yard. */
async function restore(run: Run, game: Game, day: Day): Promise<void> {
  const { earlier, present, to, usedUp } = day
  const { node } = game
  const options: RestoreOptions = { to, saves: game.saves }
  const stonesWith = (bag: Counts) => worthOf(bag) + Number(node.storage(YARD).visible(STONE))
  const before = stonesWith(present)
  for (let count = 1; count <= RESTORES; count++) {
    const { excess, uncovered } = await node.players.planRestore(BUILDER, options)
    if (uncovered.length > 0) return
    const wasRefused = await node.players.restore(BUILDER, options).then(
      () => false,
      (error: unknown) => (error instanceof ConflictError ? true : Promise.reject(error)),
    )
    if (wasRefused) await node.players.restore(BUILDER, { ...options, pattern: TOOL })
    if (excess.length > 0)
      run.coverage.count(
        'deals',
        wasRefused ? 'restore refused for its excess' : 'restore without its excess',
      )

    const { session, state } = await game.logIn(BUILDER)
    const bag = { ...state.boxes.bag }
    const created = stonesWith(bag) - before
    if (bag[STONE]) session.storage(YARD, { by: 'bag' }).insert(STONE, bag[STONE])
    await session.close()
    await pauseOf(node, APART_MS)
    run.checked('G6')
    const fail = (what: string) =>
      run.fail(
        'G6',
        `restore ${count} ${what}, and leaves ${JSON.stringify(bag)} after ${JSON.stringify(day)}`,
        undefined,
      )
    if (bag[TOOL] !== 1) fail('does not return the lost tool')
    if (wasRefused && (present[BRICK] ?? 0) <= earlier[BRICK]!)
      fail('needs consent although nothing was crafted')
    // Nothing tells stone that was used up from a loss, so the earlier save's may return once.
    if (created > Math.min(usedUp, worthOf(earlier))) fail(`brings the stones created to ${created}`)
    if (created < 0) fail(`destroys ${-created} stones`)
  }
}
