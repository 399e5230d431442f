import type { Run } from '../../run/run.js'
import { watchSwallowedErrors } from '../../run/swallowed-errors.js'
import type { Workload } from '../workload.js'
import { Rounds } from './rounds.js'

const stories = new WeakMap<Run, Rounds>()

/**
 * In each of three rounds, players pass unique items from hand to hand on three new disposable servers. These are killed,
 * stalled or cut off, alone, in pairs or with a lasting server on their side, while the leader changes and a member is
 * stopped. One stall may stand in a world. Each round ends with the loss of all three, and nobody retires them (F12). At
 * last, three of their names are used again for a match that ends during an outage of the store.
 */
export const disposables: Workload = {
  name: 'disposables',
  begin(run) {
    watchSwallowedErrors(run)
    const rounds = new Rounds(run, run.cluster.kernel.random.fork('disposables'))
    stories.set(run, rounds)
    void rounds.play()
  },
  hasEnded: (run) => stories.get(run)!.hasEnded,
}
