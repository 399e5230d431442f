import type { Run } from '../../run/run.js'
import { watchSwallowedErrors } from '../../run/swallowed-errors.js'
import { tell } from '../come-about.js'
import { beginRenames, RENAMED_WITHIN_MS, untilRenamed } from '../renames.js'
import type { Workload } from '../workload.js'
import { connectBlocks } from './blocks.js'
import { Books } from './books.js'
import { CALM_MS, Calm } from './calm.js'
import { requireExactCount } from './count.js'
import { Game } from './game.js'
import { drawPlan } from './plan.js'
import { planRetirement } from './retirement.js'
import { Shift } from './shift.js'
import type { Works } from './works.js'

const RENAMED_SHARE = 0.3
/** After the games have closed, the transfers between anchors fill their storages, and all servers learn of that, within this time. */
const REST_MS = 20_000

const factories = new WeakMap<Run, { readonly works: Works; readonly calm: Calm }>()

/**
 * Farms on a few servers make two items, and machines of every kind want more than that, beside players who click. In the storm
 * an item may get another name, and a server may be retired. In the calm no machine may
 * starve (W25), not even once a consumer is blocked, dead or cut off (W26). At last every item is counted (T4).
 */
export const factory: Workload = {
  name: 'factory',
  finishMs: RENAMED_WITHIN_MS + CALM_MS,
  begin(run) {
    const random = run.cluster.kernel.random.fork('workload-factory')
    const plan = drawPlan(run, random.fork('plan'))
    const works: Works = { plan, books: new Books(), tables: new Map(), blocked: undefined, isClosing: false }
    const quality = {
      oneWayMs: random.pick([2, 20]),
      failureShare: random.pick([0, 0.01, 0.05]),
      faultyUntilUs: run.nowUs + run.options.safetyMs * 1_000,
    }
    watchSwallowedErrors(run)
    const games = new Map<number, Game>()
    run.onRunning((server, node) => {
      const draw = random.fork(`${server.number} ${server.generation}`)
      const game = new Game(new Shift(run, works, server, node), quality, draw)
      games.set(server.number, game)
      run.cluster.within(server, () => void game.play())
    })
    let isConnected = false
    connectBlocks(run, plan, () => {
      isConnected = true
    })
    if (random.chance(RENAMED_SHARE)) run.renamed.set(run.items[0]!, 'sim:renamed')
    beginRenames(run)
    planRetirement(run, random.fork('retirement'))
    factories.set(run, { works, calm: new Calm(run, works, games, () => isConnected) })
  },
  finish(run) {
    const { calm } = factories.get(run)!
    const random = run.cluster.kernel.random.fork('calm-of-factory')
    tell(
      run,
      'play a calm',
      untilRenamed(run).then(() => calm.play(random)),
    )
  },
  rest(run) {
    const rested = new Promise<void>((resolve) => run.cluster.after(REST_MS, resolve))
    tell(
      run,
      'count',
      rested.then(() => requireExactCount(run, factories.get(run)!.works)),
    )
  },
}
