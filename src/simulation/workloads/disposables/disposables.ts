import type { Run } from '../../run/run.js'
import { watchSwallowedErrors } from '../../run/swallowed-errors.js'
import type { Workload } from '../workload.js'
import { Rounds } from './rounds.js'

const stories = new WeakMap<Run, Rounds>()

/** Players pass items from hand to hand on disposable servers, which are killed, stalled and cut off (F12). */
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
