import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { watchLedgerStalls } from '../../checkers/deals-recorded.js'
import { hasCheats } from '../../run/dealers.js'
import type { Run } from '../../run/run.js'
import { attempt } from '../attempt.js'
import { BACKUP_REFUSALS } from '../backups.js'
import { scatter, type Workload } from '../workload.js'
import { backUp } from './backup.js'
import { botchDeals } from './botched-deals.js'
import { restoreBuilder } from './builder.js'
import { closeAll, playCalm, SETTLED_WITHIN_MS, settle } from './calm.js'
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
const HOLD_MS = 1_500
const CALM_MS = 4_000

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
    beginStorm(run, town, random)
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

/** Lets the town play, strikes its servers and its database, and backs it up. */
export function beginStorm(run: Run, town: Town, random: SeededRandom): void {
  watchLedgerStalls(run)
  town.begin()
  scatter(run, random.fork('strikes'), STRIKES_A_SECOND, (_, draw) => town.strike(draw))
  scatter(run, random.fork('backups'), BACKUPS_A_SECOND, (_, draw) =>
    attempt(
      run,
      draw.pick(run.members),
      'back up',
      (node) => backUp(run, node, HOLD_MS, draw),
      BACKUP_REFUSALS,
    ),
  )
}

async function afterStorm(run: Run, town: Town, random: SeededRandom): Promise<void> {
  await settle(run, town)
  await playCalm(run, town, { node: run.members[0]!.node!, forMs: CALM_MS }, random)
  await settle(run, town)
  await closeAll(run, town)
  for (const scene of hasCheats(run)
    ? [attemptHeist, withdrawUnsaved, takeReleaseBack, restartAlone, botchDeals]
    : [overlapCuts, claimLosses, restoreBuilder, strayOntoCopy])
    await scene(run, town, random)
  if (run.options.hasSickDisks) await outlastSickDisk(run, town, random)
  town.populate()
  await settle(run, town)
  await closeAll(run, town)
}
