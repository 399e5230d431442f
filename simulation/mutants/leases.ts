import type { Environment } from '../../src/base/ports/environment.js'
import { NodeLease } from '../../src/consensus/group/node-lease.js'
import type { Mutant } from './mutant.js'

/** A clock that is set back makes a lease longer than the group knows of. */
const countedByWallClock: Mutant = {
  name: 'a-lease-is-counted-by-the-wall-clock',
  invariant: 'RAFT-15',
  withinSeeds: 10,
  workload: 'lock-hunt',
  apply(run) {
    const target = NodeLease.prototype as unknown as { nowMs(): number }
    run.override(target, 'nowMs', () => {
      return function () {
        const { options } = this as unknown as { options: { environment: Environment } }
        return options.environment.clock.wallMs()
      }
    })
  },
}

export const leaseMutants: readonly Mutant[] = [countedByWallClock]
