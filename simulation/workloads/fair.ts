import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Run } from '../run/run.js'
import { comeAbout } from './come-about.js'
import { contentsOf, type Fairgoer, FairVisit, STALL, serialOf } from './fair-visit.js'
import { ReplicatedRow } from './replicated-row.js'
import { ambush } from './saves.js'
import type { Workload } from './workload.js'

const LOOK_EVERY_MS = 250
const STAY_MS = { least: 300, most: 3_000 } as const
/** The chance, at each look, that the server of a player is cut off, stalled or killed. */
const AMBUSH_SHARE = 0.03
/** In a healed mesh, every save can be opened and closed within this time. */
const LEFT_WITHIN_MS = 20_000

const playersOfRuns = new WeakMap<Run, Fairgoer[]>()

/**
 * Players tie their own state to moves (U8) and pass on swords that wear (U9), while the database of their saves loses its
 * standby and fails over (U10).
 */
export const fair: Workload = {
  name: 'fair',
  begin(run) {
    const random = run.cluster.kernel.random.fork('workload-fair')
    const untilUs = run.nowUs + run.options.safetyMs * 1_000
    const players = Array.from({ length: random.integer(2, 4) }, (_, serial): Fairgoer => {
      const name = `fairgoer-${serial}`
      return { name, serial, row: new ReplicatedRow(run, random.fork(name), untilUs) }
    })
    playersOfRuns.set(run, players)
    for (const player of players) travel(run, player, random.fork(player.serial), untilUs)
  },
  finish(run) {
    const players = playersOfRuns.get(run)!
    const random = run.cluster.kernel.random.fork('last-fair-visits')
    const visits = new Map<Fairgoer, FairVisit>()
    let count = 0
    comeAbout(run, 'U9', 'one sword of each serial number', LEFT_WITHIN_MS, () => {
      const staying = players.filter((player) => !visits.get(player)?.hasLeft)
      for (const player of staying.filter((each) => !visits.get(each)?.isActive))
        visits.set(
          player,
          new FairVisit(run, player, random.pick(run.cluster.servers), random.fork(count++), 0),
        )
      if (staying.length > 0) return `${staying[0]!.name} cannot log in and out`
      return run.cluster.servers.flatMap(({ node }) => (node ? miscounts(players, node) : []))[0]
    })
  },
}

function travel(run: Run, player: Fairgoer, random: SeededRandom, untilUs: number): void {
  let visit: FairVisit | undefined
  let movesAtUs = 0
  const look = (number: number) => {
    if (run.nowUs > untilUs || run.over) return
    run.cluster.after(LOOK_EVERY_MS, () => look(number + 1))
    if (visit?.isOpening) return
    if (visit?.isActive && run.nowUs < movesAtUs) {
      if (random.chance(AMBUSH_SHARE)) ambush(run, visit, random, untilUs)
      return
    }
    movesAtUs = Math.min(untilUs, run.nowUs + random.integer(STAY_MS.least, STAY_MS.most) * 1_000)
    // Without a logout, the next server has to end the session.
    const leavesAtUs = random.chance(0.5) ? movesAtUs : untilUs
    visit = new FairVisit(run, player, random.pick(run.cluster.servers), random.fork(number), leavesAtUs)
  }
  look(0)
}

/** A debt counts against its sword, so one that has taken the wrong item shows as well as a doubled one. */
function miscounts(players: readonly Fairgoer[], node: MeshNode): string[] {
  const amounts = [...node.storage(STALL).visibleItems()].map(
    ({ item, quantity }) => [item, Number(quantity)] as const,
  )
  for (const { row } of players) {
    const { debts, items } = contentsOf(row.visible!.state)
    amounts.push(
      ...Object.entries(items),
      ...debts.map(({ amount, text }) => [text, Number(amount)] as const),
    )
  }
  return players.flatMap(({ serial }) => {
    const sum = amounts.reduce((all, [item, amount]) => all + (serialOf(item) === serial ? amount : 0), 0)
    return sum === 1 ? [] : [`there are ${sum} swords with the number ${serial}`]
  })
}
