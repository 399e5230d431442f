import type { Link } from '../../src/mesh/link/link.js'
import { PeerProcesses } from '../../src/mesh/link/peer-processes.js'
import { SessionSnapshots } from '../../src/saves/session/session-snapshots.js'
import type { Mutant } from './mutant.js'

export const takeOverMutants: readonly Mutant[] = [
  {
    name: 'the-first-write-of-a-take-over-is-not-durable',
    invariant: 'U7',
    withinSeeds: 6,
    workload: 'take-overs',
    apply(run) {
      run.override(SessionSnapshots.prototype, 'claimOf', (claimOf) => {
        return function (this: SessionSnapshots, state, debts, version) {
          return { ...claimOf.call(this, state, debts, version), durable: async () => undefined }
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
