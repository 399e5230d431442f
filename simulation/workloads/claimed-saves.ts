import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { Run } from '../run/run.js'
import { STARTING_ITEMS, type Traveller, travellersOf, withholdForTravellers } from '../run/travellers.js'
import { ClaimingVisit } from './claiming-visit.js'
import { GameLane } from './game-lane.js'
import { LentStore, type StoredTraveller } from './lent-store.js'
import { RevisionStore } from './revision-store.js'
import { ambush, awaitLastLogouts } from './saves.js'
import type { Workload } from './workload.js'

const STAY_MS = { least: 100, most: 2_500 } as const
const AMBUSH_SHARE = 0.3
/** The share of runs whose games lend their store, and whose players stay away after a last crash. */
const LENDING_SHARE = 0.5
/** The share of those runs whose sessions have their insertions withheld, and whose players cheat (U15). */
const WITHHOLDING_SHARE = 0.6
const LOOK_MS = 200
const MOST_STALL_MS = 5_000

/** Take-overs through the game API, by games that crash apart from their nodes and keep players in a store with revisions. */
export const claimedSaves: Workload = {
  name: 'claimed-saves',
  begin(run) {
    const random = run.cluster.kernel.random.fork('workload-claimed-saves')
    const lanes = run.cluster.servers.map((server) => new GameLane(run, server, random.fork(server.name)))
    const count = random.integer(2, 4)
    const stored = new Map<string, StoredTraveller>()
    const lends = random.fork('lending').chance(LENDING_SHARE)
    if (lends && random.fork('withholding').chance(WITHHOLDING_SHARE)) withholdForTravellers(run)
    for (let number = 0; number < count; number++) {
      const scope = { player: `traveller-${number}` }
      const traveller = {
        scope,
        stored: undefined,
        takeOverAfterMs: undefined,
        hasLeft: false,
      }
      travellersOf(run).push(traveller)
      stored.set(scope.player, travel(run, traveller, lanes, random.fork(number)))
    }
    for (const lane of lends ? lanes : []) {
      lane.lendStore = () => new LentStore(run, lane, stored).ask()
      lane.lendStore()
    }
  },
  finish: awaitLastLogouts,
}

function travel(
  run: Run,
  traveller: Traveller,
  lanes: readonly GameLane[],
  random: SeededRandom,
): StoredTraveller {
  const untilUs = run.nowUs + run.options.safetyMs * 1_000
  const store = new RevisionStore(run, random.fork('store'), { held: STARTING_ITEMS, carried: [] })
  const visits: ClaimingVisit[] = []
  const logIn = () =>
    visits.push(
      new ClaimingVisit(
        run,
        traveller.scope.player,
        store,
        random.pick(lanes),
        random.fork(visits.length),
        untilUs,
      ),
    )

  const moveOn = (): void => {
    // A server that has lost its disk no longer knows which saves it had open, so only a login reconciles those.
    const mayStayAway = lanes[0]!.lendStore && !run.options.lostDisk
    if (run.nowUs >= untilUs && mayStayAway && store.row.mark !== undefined) {
      store.troubleShare = 0
      for (const lane of lanes) lane.restart()
      stayAway()
      return
    }
    if (run.nowUs >= untilUs) {
      logIn()
      comeToRest()
      return
    }
    const visit = visits.at(-1)
    if (visit?.phase === 'open' && random.chance(AMBUSH_SHARE)) ambush(run, visit.lane, random, untilUs)
    const leaving = random.pick(['logout', 'logout', 'crash', 'restart', 'stall', 'unnoticed', 'unnoticed'])
    if (leaving === 'restart') visit?.lane.restart()
    if (leaving === 'stall') visit?.stall(random.integer(1, MOST_STALL_MS))
    if (leaving === 'logout') visit?.logOut()
    if (leaving === 'crash') visit?.crash()
    run.cluster.after(random.integer(0, STAY_MS.least - 1), logIn)
    run.cluster.after(random.integer(STAY_MS.least, STAY_MS.most), moveOn)
  }

  const leave = (): void => {
    for (const visit of visits) visit.crash()
    traveller.stored = { state: store.row.held, mark: null }
    traveller.hasLeft = true
    for (const lane of lanes) lane.isClosed = travellersOf(run).every(({ hasLeft }) => hasLeft)
  }

  /** Waits until the games have closed the save by themselves, and no server keeps anything for it. */
  const stayAway = (): void => {
    const isFree = lanes.every(({ server }) =>
      server.node?.saves
        .unreconciled()
        .every(({ scope }) => !('player' in scope) || scope.player !== traveller.scope.player),
    )
    if (isFree && store.row.closed && store.row.carried.length === 0) leave()
    else if (!run.over) run.cluster.after(LOOK_MS, stayAway)
  }

  /** Logs in and out until the stored save is closed and carries no mark. */
  const comeToRest = (): void => {
    const last = visits.at(-1)!
    const { carried, closed } = store.row
    store.troubleShare = 0
    // A game that closes on request plays on and keeps saving, so only a recall lets the last login in.
    for (const visit of visits.slice(0, -1)) if (!visit.closesOnRequest || !visit.live) visit.crash()
    if (last.phase === 'ended' && store.row === last.live && closed && carried.length === 0) {
      leave()
      return
    }
    if (last.phase === 'ended') logIn()
    else if (last.phase === 'open' && last.live!.carried.length === 0) last.logOut()
    if (!run.over) run.cluster.after(LOOK_MS, comeToRest)
  }
  moveOn()
  return { store, visits }
}
