import { FaultInjector } from '../../faults/injector.js'
import { STORM_MS } from '../../run/for-storage-mod.js'
import type { Run } from '../../run/run.js'
import { shortenWatchHistory } from '../../strong/short-history.js'
import type { Workload } from '../workload.js'
import { EPISODES, type EpisodeName } from './episodes.js'
import { Mod } from './mod.js'
import { Stage } from './stage.js'

const EPISODES_OF_A_RUN = 4

/** The part of its story that each run is in, until the story has ended. */
const underWay = new WeakMap<Run, string>()

/**
 * A storage mod that has tables and a file of its own, and wraps them in the `SyncAware…` classes.
 *
 * Three servers adopt the mesh amid random faults. A few episodes follow, such as a restart, a new disk or weeks of uptime.
 * Whatever the game is told is judged at once, and each episode ends in a calm in which everything must arrive (X1 to X13).
 */
export const storageMod: Workload = {
  name: 'storage-mod',
  begin(run) {
    const random = run.cluster.kernel.random.fork('storage-mod')
    if (random.fork('history').chance(0.5)) shortenWatchHistory(run)
    void live(new Mod(new Stage(run, random)))
  },
  hasEnded: (run) => !underWay.has(run),
  finish(run) {
    if (underWay.has(run)) run.fail('O1', `the episode "${underWay.get(run)}" has not ended`, undefined)
  },
}

async function live(mod: Mod): Promise<void> {
  const { random, run, servers } = mod.stage
  const names = (Object.keys(EPISODES) as EpisodeName[]).filter(
    (name) => name !== 'raft recover' || !run.store,
  )
  const dispensable = run.options.nonVoters!.length > 0 ? servers.slice(1) : servers
  underWay.set(run, 'adoption')
  await mod.play(STORM_MS)
  new FaultInjector(run.cluster).repair(run.options.core)
  await mod.play(1_000)
  await mod.calm()
  for (const name of random.fork('episodes').shuffle(names).slice(0, EPISODES_OF_A_RUN)) {
    const server = random.pick(dispensable)
    underWay.set(run, name)
    run.cluster.recorder?.mark({
      kind: 'phase',
      server: undefined,
      atUs: run.nowUs,
      label: `${name}, ${server.name}`,
    })
    await EPISODES[name](mod, server)
    await mod.calm()
    run.coverage.count('mod', name)
  }
  underWay.delete(run)
}
