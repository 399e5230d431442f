import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { takeOverFactsOf } from '../../src/saves/core/save-envelope.js'
import type { Run } from '../run/run.js'
import { storedOnEachServer, type Traveller, travellersOf } from '../run/travellers.js'
import { comeAbout } from './come-about.js'
import { cutBetween } from './cut-between.js'
import { type SaveStore, Visit } from './visit.js'
import type { Workload } from './workload.js'

const STAY_MS = { least: 200, most: 4_000 } as const
/** The interval at which a traveller who is not playing tries to move on. */
const RETRY_MS = 300
/** The share of moves in which the traveller logs out first. In the others a proxy connects to the next server at once. */
const LOGOUT_SHARE = 0.5
/** With take-over, the share of moves before which the traveller's server is cut off, stalled or killed, and for how long. */
const AMBUSH_SHARE = 0.3
const AWAY_MS = { least: 500, most: 4_000 } as const
/** The share of moves with a long limit before which the server's links are closed, and for how long. */
const CLOSED_LINKS = { share: 0.8, forMs: 1_500 } as const
/** In a healed mesh, every save can be opened and closed within this time. */
const LEFT_WITHIN_MS = 20_000
/** Reconciling a carried mark takes two round trips, for which a distant owner needs longer than a logout waits. */
const SHORT_VISITS = 5

/** Players move between servers with `node.saves`, and exchange items through the storages wherever they are. */
export const saves: Workload = {
  name: 'saves',
  begin(run) {
    const random = run.cluster.kernel.random.fork('workload-saves')
    const untilUs = run.nowUs + run.options.safetyMs * 1_000
    const store = {
      failureShare: random.pick([0, 0.05, 0.3]),
      stallShare: random.pick([0, 0.05, 0.15]),
    }
    const count = random.integer(2, 5)
    for (let number = 0; number < count; number++) {
      const scope = { player: `traveller-${number}` }
      const traveller = {
        scope,
        stored: undefined,
        takeOverAfterMs: undefined,
        hasLeft: false,
      }
      travellersOf(run).push(traveller)
      travel(run, traveller, store, random.fork(number), untilUs)
    }
  },
  finish(run) {
    const travellers = travellersOf(run)
    const random = run.cluster.kernel.random.fork('last-visits')
    for (const [number, traveller] of travellers.entries()) logOutForGood(run, traveller, random.fork(number))
    awaitLastLogouts(run)
  },
}

/** The same with `takeOverAfterMs`, and with servers that go away just as their players move on. */
export const takeOvers: Workload = {
  ...saves,
  name: 'take-overs',
  begin(run) {
    const random = run.cluster.kernel.random.fork('workload-take-overs')
    const untilUs = run.nowUs + run.options.safetyMs * 1_000
    const store = {
      failureShare: random.pick([0, 0.05, 0.3]),
      stallShare: random.pick([0, 0.05, 0.15]),
      outages: Array.from({ length: random.integer(0, 2) }, () => {
        const fromUs = random.integer(run.nowUs, untilUs)
        const toUs = Math.min(untilUs, fromUs + random.integer(AWAY_MS.least, AWAY_MS.most) * 1_000)
        return { fromUs, toUs, isReadOnly: random.chance(0.5) }
      }),
    }
    const count = random.integer(2, 5)
    for (let number = 0; number < count; number++) {
      const takeOverAfterMs = random.pick([100, 300, 1_000])
      // The short limits take many saves from owners that live, and the long ones must take none.
      const silentMs = random.pick([
        0,
        takeOverAfterMs,
        takeOverAfterMs,
        takeOverAfterMs,
        15_000,
        60_000,
        60_000,
      ])
      const traveller = {
        scope: { player: `traveller-${number}` },
        stored: undefined,
        takeOverAfterMs,
        takeOverSilentAfterMs: silentMs || undefined,
        hasLeft: false,
      }
      travellersOf(run).push(traveller)
      travel(run, traveller, store, random.fork(number), untilUs)
    }
  },
}

export function awaitLastLogouts(run: Run): void {
  comeAbout(run, 'U2', 'saves that are reconciled', LEFT_WITHIN_MS, () => {
    const staying = travellersOf(run).find(({ hasLeft }) => !hasLeft)
    if (staying) return `that of ${staying.scope.player} is not`
    return new Set(storedOnEachServer(run)).size > 1 ? 'the servers disagree about the storages' : undefined
  })
}

/** Cuts off, stalls or kills a server for a while. */
export function ambush(
  run: Run,
  { server }: Pick<Visit, 'server'>,
  random: SeededRandom,
  untilUs: number,
): void {
  const { cluster } = run
  const awayMs = random.integer(AWAY_MS.least, AWAY_MS.most)
  if (run.nowUs + awayMs * 1_000 >= untilUs) return
  const kind = random.uniform()
  if (kind < 0.2) server.machine.process?.blockUntil(run.nowUs + awayMs * 1_000)
  else if (kind < 0.7) {
    const others = cluster.servers.filter((other) => other !== server)
    cluster.after(awayMs, cutBetween(run, [server], others))
  } else {
    server.kill()
    cluster.after(awayMs, () => server.start())
  }
}

/** A firewall or a proxy closes the links of a server that plays on, which is no sign that its process has ended. */
function closeLinks(run: Run, { server }: Visit, untilUs: number): void {
  if (run.nowUs + CLOSED_LINKS.forMs * 1_000 >= untilUs) return
  const others = run.cluster.servers.filter((other) => other !== server)
  run.cluster.after(CLOSED_LINKS.forMs, cutBetween(run, [server], others))
  for (const { number } of others) run.cluster.network.breakConnections(number, server.number, 'reset')
}

function travel(
  run: Run,
  traveller: Traveller,
  store: SaveStore,
  random: SeededRandom,
  untilUs: number,
): void {
  let visit: Visit | undefined
  let leavesAtUs = 0
  const step = (number: number) => {
    if (run.nowUs > untilUs || run.over) return
    run.cluster.after(RETRY_MS, () => step(number + 1))
    if ((visit?.isPlaying || visit?.isOpening) && run.nowUs < leavesAtUs) return
    const draw = random.fork(number)
    if (traveller.takeOverAfterMs && visit?.isPlaying && draw.chance(AMBUSH_SHARE)) {
      ambush(run, visit, draw, untilUs)
      if (draw.chance(0.5)) visit.loseStore(draw.integer(AWAY_MS.least, AWAY_MS.most))
    }
    // A limit that no ambush outlasts protects the session, even when its links close while the next login waits.
    const isProtected = (traveller.takeOverSilentAfterMs ?? 0) > AWAY_MS.most && visit?.isPlaying
    if (visit && isProtected && draw.fork('links').chance(CLOSED_LINKS.share)) closeLinks(run, visit, untilUs)
    else if (visit?.isOpening || draw.chance(LOGOUT_SHARE)) visit?.leave()
    visit = new Visit(run, traveller, draw.pick(run.cluster.servers), store, draw.fork('visit'))
    visit.begin(untilUs)
    leavesAtUs = run.nowUs + draw.integer(STAY_MS.least, STAY_MS.most) * 1_000
  }
  step(0)
}

/** One more login and logout reconciles whatever save is stored, and ends a session that is still open somewhere. */
function logOutForGood(run: Run, traveller: Traveller, random: SeededRandom): void {
  let visit: Visit | undefined
  let isClosing = false
  let visits = 0
  const step = (number: number) => {
    if (traveller.hasLeft || run.over) return
    run.cluster.after(RETRY_MS, () => step(number + 1))
    if (visit?.isOpening || isClosing) return
    const draw = random.fork(number)
    const last = new Visit(run, traveller, draw.pick(run.members), { failureShare: 0, stallShare: 0 }, draw)
    visit = last
    const leave = () =>
      last.leave(() => {
        // A short visit may end before the owners of its carried marks have answered.
        traveller.hasLeft =
          takeOverFactsOf(traveller.stored?.state, `player:${traveller.scope.player}`).carried.length === 0
        isClosing = false
      })
    last.begin(0, () => {
      isClosing = true
      if (++visits <= SHORT_VISITS) leave()
      else run.cluster.after(STAY_MS.most, leave)
    })
  }
  step(0)
}
