import type { Run } from '../../run/run.js'
import { watchSwallowedErrors } from '../../run/swallowed-errors.js'
import { saves } from '../saves.js'
import type { Workload } from '../workload.js'
import { actAsOlderRelease } from './older-release.js'
import { Seasons } from './seasons.js'

const stories = new WeakMap<Run, Seasons>()

/** The long life of a mesh, in which all features meet dozens of changes of its membership. */
export const ageing: Workload = {
  name: 'ageing',
  begin(run) {
    watchSwallowedErrors(run)
    const seasons = new Seasons(run, run.cluster.kernel.random.fork('ageing'))
    stories.set(run, seasons)
    void seasons.play()
  },
  hasEnded: (run) => stories.get(run)!.hasEnded,
  finish: (run) => saves.finish?.(run),
}

/** The same life while some servers have yet to be upgraded, and so know nothing of standing reports. */
export const olderReleases: Workload = {
  ...ageing,
  name: 'older-releases',
  begin(run) {
    run.onRunning(({ number }, node) => {
      if (run.options.olderReleases!.includes(number)) actAsOlderRelease(node)
    })
    ageing.begin(run)
  },
}
