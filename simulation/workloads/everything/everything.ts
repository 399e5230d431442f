import { MOVING_WORLD } from '../../run/for-worlds.js'
import type { Run } from '../../run/run.js'
import { watchSwallowedErrors } from '../../run/swallowed-errors.js'
import { Operator } from '../ageing/operator.js'
import { tell } from '../come-about.js'
import { counters } from '../counters.js'
import { beginStorm } from '../deals/deals.js'
import { buildConveyor } from '../deals/machines.js'
import { Town } from '../deals/town.js'
import { strong } from '../strong.js'
import type { Workload } from '../workload.js'
import { moveWorld, repeat } from '../worlds.js'
import { Calm } from './calm.js'

/** Players meet too seldom if more servers have any. */
const HOSTS = 3
const MOST_TICK_MS = 400
const WORLD_MOVES_EVERY_MS = 2_000
/** Each step of the calm has a limit of its own, which it meets long before this. */
const LONGEST_CALM_MS = 900_000

const calms = new WeakMap<Run, Calm>()

/**
 * All features at once, on the `GameServer` and with the settings of `startServer`. In the storm, the town of `deals` plays and
 * is backed up, a transfer connects its storages, a world moves between the servers, and `counters` and `strong` add deposits,
 * withdrawals, anchors and locks. The checkers of all those workloads apply. calm.ts then requires that the mesh makes progress.
 */
export const everything: Workload = {
  name: 'everything',
  finishMs: LONGEST_CALM_MS,
  begin(run) {
    const random = run.cluster.kernel.random.fork('workload-everything')
    const hosts = random.shuffle([...run.options.names.keys()]).slice(0, HOSTS)
    const town = new Town(run, random.fork('town'), { hosts, mostTickMs: MOST_TICK_MS })
    const operator = new Operator(run, random.fork('operator'), random.pick(run.members))
    calms.set(run, new Calm(run, town, operator, random.fork('calm')))
    watchSwallowedErrors(run)
    beginStorm(run, town, random)
    buildConveyor(run)
    counters.begin(run)
    strong.begin(run)
    repeat(run, random.fork('worlds'), WORLD_MOVES_EVERY_MS, function move({ worlds }, draw) {
      return moveWorld(worlds, MOVING_WORLD, draw)
    })
  },
  finish: (run) => tell(run, 'play a calm', calms.get(run)!.play()),
}
