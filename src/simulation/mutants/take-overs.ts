import { SessionDriver } from '../../items/saves/session-driver.js'
import type { Link } from '../../mesh/link/link.js'
import { PeerProcesses } from '../../mesh/link/peer-processes.js'
import type { Mutant } from './mutant.js'

interface Claiming {
  claim(...given: unknown[]): Promise<boolean>
  marked?(...given: unknown[]): object
}

export const takeOverMutants: readonly Mutant[] = [
  {
    name: 'the-first-write-of-a-take-over-is-not-durable',
    invariant: 'U7',
    withinSeeds: 6,
    workload: 'take-overs',
    apply(run) {
      run.override(SessionDriver.prototype as unknown as Claiming, 'claim', (claim) => {
        return function (this: Claiming, ...given) {
          const marked = this.marked!.bind(this)
          this.marked = (...facts) => ({ ...marked(...facts), durable: async () => undefined })
          const claimed = claim.apply(this, given)
          delete this.marked
          return claimed
        }
      })
    },
  },
  {
    name: 'a-closed-link-is-taken-for-a-crash',
    invariant: 'U5',
    withinSeeds: 60,
    workload: 'take-overs',
    apply(run) {
      run.override(PeerProcesses.prototype, 'hasEnded', (hasEnded) => {
        return function (this: PeerProcesses, server, tag) {
          const { latest } = this as unknown as { latest: Map<string, { link: Link | undefined }> }
          return hasEnded.call(this, server, tag) || (latest.has(server) && !latest.get(server)!.link)
        }
      })
    },
  },
]
