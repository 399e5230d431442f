import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import type { Server } from '../../cluster/server.js'
import type { Run } from '../../run/run.js'
import { storedOnEachServer, withholdForTravellers } from '../../run/travellers.js'
import { comeAbout } from '../come-about.js'
import { GameLane } from '../game-lane.js'
import type { Workload } from '../workload.js'
import { EngineGame } from './engine-game.js'
import { RestoredPlayer } from './restored-player.js'

const MOST_STEP_MS = 60
const AUTOSAVE_SHARE = 0.12
const CRASH_SHARE = 0.008
/** The share of a game's crashes after which its saves are loaded on another server. */
const CHANGE_SHARE = 0.5
/** The share of a game's crashes after which its node dies too, while it undoes the unsaved moves. */
const AMBUSH_SHARE = 0.7
const MOST_AMBUSH_MS = 2_000
const SLOW_SYNC_US = 5_000
const AWAY_MS = 500
const RESTORED_PLAYERS = ['ann', 'bob']
const HEALED_PLAY_MS = 15_000
const SETTLED_WITHIN_MS = 45_000

const gamesOfRuns = new WeakMap<Run, readonly EngineGame[]>()
const playersOfRuns = new WeakMap<Run, readonly RestoredPlayer[]>()

/**
 * Each server has a game whose engine writes the saves, and which crashes apart from its node. Its players and hoppers share
 * scarce items, and some players cheat. No insertion may become a correction (U15), and the count is exact in the end (U2).
 * Two further players travel between these games with saves that are rolled back or written late (U22).
 */
export const engines: Workload = {
  name: 'engines',
  finishMs: SETTLED_WITHIN_MS + 5_000,
  begin(run) {
    const random = run.cluster.kernel.random.fork('workload-engines')
    const games = run.cluster.servers.map((server) => {
      const lane = new GameLane(run, server, random.fork(`lane of ${server.name}`))
      return new EngineGame(run, lane, random.fork(`game of ${server.name}`))
    })
    withholdForTravellers(run)
    gamesOfRuns.set(run, games)
    const lanes = games.map(({ lane }) => lane)
    playersOfRuns.set(
      run,
      RESTORED_PLAYERS.map((name) => new RestoredPlayer(run, lanes, random.fork(name), name)),
    )
    for (const game of games) play(run, game, random.fork(game.lane.server.name))
  },
  finish(run) {
    const games = gamesOfRuns.get(run)!
    const players = playersOfRuns.get(run)!
    let unchecked = 2
    const done = () => {
      if (--unchecked === 0) for (const { lane } of games) lane.isClosed = true
      return undefined
    }
    // Amid faults, most outdated saves are refused for missing lines.
    for (const player of players) player.playFor(HEALED_PLAY_MS)
    for (const game of games) game.crash()
    comeAbout(
      run,
      'U22',
      'exact corrections',
      SETTLED_WITHIN_MS,
      () => players.map((player) => player.disagreement()).find(Boolean) ?? done(),
    )
    comeAbout(run, 'U2', 'an exact count', SETTLED_WITHIN_MS, () => {
      const restless = games.filter(({ isAtRest }) => !isAtRest)
      for (const game of restless) if (game.needsAutosave) game.autosave(false)
      if (restless.length > 0) return `the game of ${restless[0]!.lane.server.name} has not loaded and saved`
      run.checked('U2')
      const missing = games.reduce((sum, { kit, storedItems }) => sum + kit - storedItems, 0)
      const stock = storedOnEachServer(run).find((each) => each !== BigInt(missing))
      if (stock !== undefined) return `the saves lack ${missing} items, and the storages have ${stock}`
      return done()
    })
  },
}

function play(run: Run, game: EngineGame, random: SeededRandom): void {
  const { cluster } = run
  const untilUs = run.nowUs + run.options.safetyMs * 1_000
  const step = () => {
    if (run.nowUs >= untilUs || run.over) return
    if (random.chance(CRASH_SHARE)) {
      const other = random.pick(gamesOfRuns.get(run)!)
      game.crash(random.chance(CHANGE_SHARE) ? other : game)
      if (random.chance(AMBUSH_SHARE)) ambush(run, game.lane.server, untilUs)
    } else if (random.chance(AUTOSAVE_SHARE)) game.autosave(true)
    else game.act()
    cluster.after(random.integer(1, MOST_STEP_MS), step)
  }
  step()
}

/** Kills a node while it undoes an insertion. That takes a moment which a crash would hardly meet, so the disk is slowed. */
function ambush(run: Run, server: Server<MeshNode>, untilUs: number): void {
  const { disk } = server.machine
  const look = (leftMs: number) => {
    const isOver = leftMs === 0 || run.over || run.nowUs + AWAY_MS * 1_000 >= untilUs
    if (!isOver && !isUndoing(server.node)) return void run.cluster.after(1, () => look(leftMs - 1))
    disk.addedSyncUs = 0
    if (isOver) return
    server.kill()
    run.cluster.after(AWAY_MS, () => server.start())
  }
  disk.addedSyncUs = SLOW_SYNC_US
  look(MOST_AMBUSH_MS)
}

/** Whether a session with an insertion has ended, and its mark is neither finalised nor followed by another. */
function isUndoing(node: MeshNode | undefined): boolean {
  if (!node) return false
  const log = coreOf(node).durableState.checkpoints
  const hasInserted = (scope: string) =>
    log.since(scope, { at: 0 }).some(({ changes }) => changes[0]!.deposited > 0)
  return log
    .unreconciled()
    .some(
      (scope) => !log.remoteMark(scope) && log.newestMark(scope)!.kind === 'managed' && hasInserted(scope),
    )
}
