import { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { SHOP, SHOP_STOCK, WARE } from '../../../src/chaos/players/habits.js'
import type { WeekEvent } from './events.js'
import { type Count, Game } from './game.js'
import { dormantShare, fillOldVaults } from './old-vaults.js'
import { Player, type Preloads, refused, type Stage } from './player.js'
import { PERMANENT, Servers, type Side } from './servers.js'
import { Tally } from './tally.js'

const PLAYERS = 30
const TICK_MS = 100
const WARM_UP_MS = 60_000
const LOCK_EVERY_MS = 5_000
/** The longest that a login or a take waits. Those in flight must end before the repair can help them. */
const LAST_CALLS_MS = 10_000

export interface Outcome extends Count {
  readonly tally: Tally
  /** The share of cells that were dormant when the event began. */
  readonly dormantShare: number
}

/** Plays one event on a new mesh: a warm-up, the event, which alone is measured, a repair, and a count of every item. */
export async function runEvent(
  event: WeekEvent,
  seed: number,
  side: Side,
  preloads: Preloads,
): Promise<Outcome> {
  const { disposable = [], gameless, hasOldVaults = false, members = [], permanent = PERMANENT } = event
  const servers = new Servers(seed, side, {
    disposable,
    members,
    permanent,
    preloadOnTake: preloads === 'take',
    ...(gameless && { gameless }),
  })
  const { mesh } = servers
  const game = new Game(servers)
  for (const name of permanent) await servers.start(name)
  await mesh.pass(5_000)
  if (hasOldVaults) await fillOldVaults(game)
  game.stock(permanent[2] ?? 's1', SHOP, WARE, SHOP_STOCK)

  const stage: Stage = { game, hasOldVaults, preloads, nowMs: 0, tally: new Tally(), isOpen: true }
  const over = new AbortController()
  const direct = async () => {
    await mesh.pass(WARM_UP_MS)
    const measured = { tally: new Tally(), dormantShare: dormantShare(game) }
    stage.tally = measured.tally
    await event.happen(servers)
    stage.isOpen = false
    await mesh.pass(LAST_CALLS_MS)
    await servers.repair()
    return measured
  }
  const [measured] = await Promise.all([direct().finally(() => over.abort()), play(stage, seed, over.signal)])
  const count = await game.count()
  // A clean stop would only spend time on handing over.
  for (const name of [...servers.up.keys()]) servers.crash(name)
  await mesh.stop()
  return { ...measured, ...count }
}

async function play(stage: Stage, seed: number, over: AbortSignal): Promise<void> {
  const random = new SeededRandom(`week/${seed}`)
  const players = Array.from({ length: PLAYERS }, (_, index) => new Player(stage, index, random.fork(index)))
  const failure = new AbortController()
  const fail = (error: unknown) => failure.abort(error)
  while (!over.aborted) {
    for (const player of players) player.tick().catch(fail)
    if (stage.isOpen && stage.nowMs % LOCK_EVERY_MS === 0) tryLock(stage, random).catch(fail)
    // The clock moves first, so that the waits which end within this tick are rounded up.
    stage.nowMs += TICK_MS
    await stage.game.servers.mesh.pass(TICK_MS)
    failure.signal.throwIfAborted()
  }
}

/** A lock stands for all that needs the Raft group: capacities, anchors, invitations and retirements. */
async function tryLock({ game, nowMs, tally }: Stage, random: SeededRandom): Promise<void> {
  const { ready, up } = game.servers
  if (ready.length === 0) return
  const [server, node] = random.pick(ready)
  const isGiven = await node.locks.executeAtomic(`at-${nowMs}`, () => true).catch(refused)
  if (up.get(server) === node) tally.locks.note(!isGiven)
}
