import { RecentDeltas } from '../../mesh/gossip/core/recent-deltas.js'
import { PeerProcesses } from '../../mesh/link/peer-processes.js'
import { Retirements } from '../../mesh/membership/retirements.js'
import type { Mutant } from './mutant.js'

const common = { workload: 'ageing', withinSeeds: 12 } as const

/** Defects that only a long life with many changes of membership shows. */
export const ageingMutants: readonly Mutant[] = [
  {
    ...common,
    name: 'background-work-swallows-a-type-error',
    invariant: 'N4',
    apply(run) {
      run.override(Retirements.prototype, 'start', (start) => {
        return function (this: Retirements) {
          start.call(this)
          Promise.reject(new TypeError('a step has failed')).catch(() => undefined)
        }
      })
    },
  },
  {
    ...common,
    name: 'recent-deltas-are-bounded-only-in-bytes',
    invariant: 'M1',
    apply(run) {
      const target = RecentDeltas.prototype as unknown as { dropOldest(topic: string): void }
      run.override(RecentDeltas.prototype, 'prune', () => () => undefined)
      run.override(target, 'dropOldest', () => () => undefined)
    },
  },
  {
    ...common,
    name: 'the-processes-of-retired-servers-are-remembered',
    invariant: 'M1',
    apply(run) {
      run.override(PeerProcesses.prototype, 'forgetRetired', () => () => undefined)
      // Every server then counts as one that has had players with take-over.
      run.override(PeerProcesses.prototype, 'linkUp', (linkUp) => {
        return function (this: PeerProcesses, link) {
          this.askToBeWatched()
          linkUp.call(this, link)
        }
      })
    },
  },
]
