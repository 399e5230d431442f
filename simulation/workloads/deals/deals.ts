import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { watchLedgerStalls } from '../../checkers/deals-recorded.js'
import { whyNotAtRest } from '../../checkers/deals-whole.js'
import { hasCheats } from '../../run/dealers.js'
import type { Run } from '../../run/run.js'
import { attempt, pauseOf } from '../attempt.js'
import { BACKUP_REFUSALS } from '../backups.js'
import { untilItComesAbout } from '../come-about.js'
import { scatter, type Workload } from '../workload.js'
import { backUp } from './backup.js'
import { botchDeals } from './botched-deals.js'
import { restoreBuilder } from './builder.js'
import { claimLosses } from './desk.js'
import { attemptHeist, restartAlone } from './heist.js'
import { overlapCuts } from './overlapping-cuts.js'
import { takeReleaseBack } from './rolling-update.js'
import { outlastSickDisk } from './sick-server.js'
import { strayOntoCopy } from './stray-server.js'
import { Town } from './town.js'
import { withdrawUnsaved } from './unsaved-cover.js'

const STRIKES_A_SECOND = 0.2
const BACKUPS_A_SECOND = 0.1
const HOLD_MS = { inStorm: 1_500, inCalm: 10_000 } as const
const CALM_MS = 4_000
const SETTLED_WITHIN_MS = 30_000

const towns = new WeakMap<Run, Town>()

/**
 * Players trade, click on chests, feed hoppers, bank, log out and switch servers, on a `GameServer` (U13).
 * In the storm, the database also stalls, loses answers and goes away. The healed mesh must store the waiting deals unasked. A calm
 * follows, in which only a backup may refuse a deal, and no session may end with its group. One server then strays onto a
 * copy of the database (U14), and once it is back, every save is loaded once more.
 */
export const deals: Workload = {
  name: 'deals',
  finishMs: 6 * SETTLED_WITHIN_MS,
  begin(run) {
    const random = run.cluster.kernel.random.fork('workload-deals')
    const town = new Town(run, random.fork('town'))
    towns.set(run, town)
    watchLedgerStalls(run)
    town.begin()
    scatter(run, random.fork('strikes'), STRIKES_A_SECOND, (_, draw) => town.strike(draw))
    scatter(run, random.fork('backups'), BACKUPS_A_SECOND, (_, draw) =>
      attempt(
        run,
        draw.pick(run.members),
        'back up',
        (node) => backUp(run, node, HOLD_MS.inStorm, draw),
        BACKUP_REFUSALS,
      ),
    )
  },
  finish(run) {
    const random = run.cluster.kernel.random.fork('calm-of-deals')
    attempt(run, run.members[0]!, 'play a calm', () => afterStorm(run, towns.get(run)!, random), new Set())
  },
}

/**
 * The same with players who make their states unsaveable and pass their items on through storages (U15). A
 * staged attempt of that kind, a rolling update (U16), a restart without peers and faulty deals (U18) take the place of the stray server.
 */
export const cheats: Workload = { ...deals, name: 'cheats' }

async function afterStorm(run: Run, town: Town, random: SeededRandom): Promise<void> {
  const settle = () =>
    untilItComesAbout(run, 'U13', 'the games have not settled', SETTLED_WITHIN_MS, () => town.whyUnsettled())
  const closeAll = () => {
    town.homes.clear()
    return untilItComesAbout(run, 'U13', 'the games have not closed', SETTLED_WITHIN_MS, () =>
      whyNotAtRest(run),
    )
  }
  await settle()
  await playCalm(run, town, random)
  await settle()
  await closeAll()
  for (const scene of hasCheats(run)
    ? [attemptHeist, withdrawUnsaved, takeReleaseBack, restartAlone, botchDeals]
    : [overlapCuts, claimLosses, restoreBuilder, strayOntoCopy])
    await scene(run, town, random)
  if (run.options.hasSickDisks) await outlastSickDisk(run, town, random)
  town.populate()
  await settle()
  await closeAll()
}

async function playCalm(run: Run, town: Town, random: SeededRandom): Promise<void> {
  const node = run.members[0]!.node!
  town.phase = 'calm'
  await pauseOf(node, CALM_MS)
  town.isBackingUp = true
  const [gap] = await backUp(run, node, HOLD_MS.inCalm, random)
  if (gap) run.fail('U12', `a backup in a calm says that ${gap.server} ${gap.detail}`, undefined)
  town.isBackingUp = false
  await pauseOf(node, CALM_MS / 4)
  town.phase = 'rest'
}
