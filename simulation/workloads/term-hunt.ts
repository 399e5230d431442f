import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { RaftStatus } from '../../src/consensus/raft/status.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import { Hunt } from './hunt.js'
import { strong } from './strong.js'
import type { Workload } from './workload.js'

/** The leader that is replicating old-term entries one by one is cut off within this many round trips. */
const STRUCK_WITHIN_ROUND_TRIPS = 8

/**
 * The strong workload, with the history of figure 8 of the Raft paper replayed at varying delays. A leader is cut
 * off with entries that only it holds. The next leader is cut off with only the first entry of its own term, and
 * loses power. The first leader is elected again and fails while replicating its old entries, and then the second
 * returns.
 */
export const termHunt: Workload = {
  ...strong,
  name: 'term-hunt',
  begin(run) {
    strong.begin(run)
    new TermHunt(run, 'term-hunt').begin()
  },
}

class TermHunt extends Hunt {
  protected play(draw: SeededRandom): void {
    this.when(
      () => this.leaders().find(({ status }) => status.committedInTerm && isWhole(status)),
      (first) => this.firstLeads(first.server, first.status.term, draw),
    )
  }

  private firstLeads(first: Server<MeshNode>, term: number, draw: SeededRandom): void {
    this.cutOff(first)
    this.when(
      () => this.leaders().find((leader) => leader.status.term > term),
      (second) => {
        this.cutOff(second.server)
        // Vary the delay, so that its first entry is sometimes on disk and sometimes not.
        this.after(draw.integer(50, 400), () => {
          this.fell(second.server)
          this.heal()
          this.firstLeadsAgain(second.server, second.status.term, draw)
        })
      },
    )
  }

  private firstLeadsAgain(second: Server<MeshNode>, term: number, draw: SeededRandom): void {
    this.when(
      () => this.leaders().find((leader) => leader.status.term > term),
      ({ server }) => {
        const { disk, network } = this.run.options
        const roundTripMs = (2 * network.maxLatencyUs + disk.syncUs) / 1_000
        this.after(draw.uniform() * STRUCK_WITHIN_ROUND_TRIPS * roundTripMs, () => {
          this.cutOff(server)
          this.after(draw.integer(5, 50), () => {
            this.fell(server)
            second.start()
            this.secondLeads(draw)
          })
        })
      },
    )
  }

  private secondLeads(draw: SeededRandom): void {
    this.when(
      () => this.leaders().find(({ status }) => status.committedInTerm),
      () => this.after(draw.integer(0, 200), () => this.endRound()),
    )
  }
}

/** All servers vote, and are heard. */
function isWhole({ configuration, members }: RaftStatus): boolean {
  return configuration.voters.length === 3 && members.every(({ active, inflight }) => active && inflight <= 1)
}
