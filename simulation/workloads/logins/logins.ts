import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { takeOverFactsOf } from '../../../src/saves/core/save-envelope.js'
import { type Run, textOf } from '../../run/run.js'
import { travellersOf } from '../../run/travellers.js'
import { Line, type LineQuality } from '../deals/line.js'
import { awaitLastLogouts } from '../saves.js'
import type { Workload } from '../workload.js'
import { Commuter } from './commuter.js'
import { logInOverlapping } from './overlapping-logins.js'
import { logInAfterRestore } from './restored-mesh.js'
import { ShortVisit } from './short-visit.js'
import { logInOnSickDisk } from './sick-server.js'

const LOOK_EVERY_MS = 100
/** The chance that a second login begins together with the first, and that one begins at each look during a visit. */
const RACE_SHARE = 0.2
const INTRUSION_SHARE = 0.05
/** A restore starts three nodes, and so costs as much as a good part of the run. */
const RESTORE_SHARE = 0.5

/** Begins a visit on a random server, unless that is down. */
type Visit = (commuter: Commuter) => ShortVisit | undefined

const finishers = new WeakMap<Run, () => void>()

/**
 * Players log in and out in quick succession, so that most logins claim their save (U21). Logins race, are refused and aborted, and meet
 * crashes. The database delays statements, loses answers and fails over. The healed mesh then stages the situations in which a login
 * must read instead, and overlapping logins, of which the newest must win (U24).
 */
export const logins: Workload = {
  name: 'logins',
  finishMs: 120_000,
  begin(run) {
    const random = run.cluster.kernel.random.fork('workload-logins')
    const faultyUntilUs = run.nowUs + run.options.safetyMs * 1_000
    const quality = {
      oneWayMs: random.pick([5, 30]),
      failureShare: random.pick([0, 0.05, 0.15]),
      faultyUntilUs,
    }
    const visit = visitsOver(run, quality, random.fork('visits'))
    const commuters = Array.from(
      { length: random.integer(2, 4) },
      (_, number) => new Commuter(run, `commuter-${number}`, random.fork(number), faultyUntilUs),
    )
    travellersOf(run).push(...commuters)
    for (const commuter of commuters) commute(run, () => visit(commuter), random, faultyUntilUs)
    finishers.set(run, () => {
      const left = commuters.map((commuter) => leaveForGood(run, commuter, visit))
      const staged = Promise.all(left).then(() => stage(run, commuters, random.fork('stage')))
      run.ask(run.cluster.servers[0]!, 'the staged logins', staged, (error) => {
        if (error !== undefined) run.fail('U21', `a staged login fails: ${textOf(error)}`, undefined)
      })
    })
  },
  finish(run) {
    finishers.get(run)!()
    awaitLastLogouts(run)
  },
}

async function stage(run: Run, commuters: readonly Commuter[], random: SeededRandom): Promise<void> {
  const server = random.pick(run.members.filter(({ node }) => node))
  await logInOverlapping(run, random.fork('overlapping'))
  await logInOnSickDisk(run, server, random.pick(['low', 'hung'] as const))
  if (random.chance(RESTORE_SHARE)) await logInAfterRestore(run, server, commuters, random)
}

function visitsOver(run: Run, quality: LineQuality, random: SeededRandom): Visit {
  const lines = new WeakMap<MeshNode, Line>()
  let visits = 0
  return (commuter) => {
    const draw = random.fork(visits++)
    const server = draw.pick(run.cluster.servers)
    const { node } = server
    if (!node) return undefined
    if (!lines.has(node)) lines.set(node, new Line(run, server, node, quality, draw.fork('line')))
    return new ShortVisit(run, commuter, lines.get(node)!, draw, quality.faultyUntilUs)
  }
}

function commute(run: Run, visit: () => ShortVisit | undefined, random: SeededRandom, untilUs: number): void {
  let latest: ShortVisit | undefined
  const look = () => {
    if (run.nowUs > untilUs || run.over) return
    run.cluster.after(LOOK_EVERY_MS, look)
    if (latest?.isActive && !random.chance(INTRUSION_SHARE)) return
    if (random.chance(RACE_SHARE)) visit()
    latest = visit()
  }
  look()
}

/** Visits go on until one has left a closed save that carries no mark. */
function leaveForGood(run: Run, commuter: Commuter, visit: Visit): Promise<void> {
  let latest: ShortVisit | undefined
  return new Promise((resolve) => {
    const look = () => {
      const { carried } = takeOverFactsOf(commuter.stored?.state, `player:${commuter.scope.player}`)
      commuter.hasLeft = latest?.hasLeft === true && carried.length === 0
      if (commuter.hasLeft) resolve()
      if (commuter.hasLeft || run.over) return
      run.cluster.after(LOOK_EVERY_MS, look)
      if (!latest?.isActive) latest = visit(commuter)
    }
    look()
  })
}
