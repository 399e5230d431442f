import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { RaftStatus } from '../../src/consensus/raft/status.js'
import type { NodeId } from '../../src/consensus/raft/types.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import { strongOf } from '../strong/access.js'
import { Hunt, type Leader } from './hunt.js'
import { strong } from './strong.js'
import type { Workload } from './workload.js'

/** Entries that only the leader that is cut off has: fewer or more than the others write until they cut their log. */
const TAILS = [1, 50, 500]
/** What the others write at once, until they cut their log. */
const NEWS = 10
const NEWS_EVERY_MS = 50
const NEWS_BYTES = 1_000
/** Between the returned leader's installation and the next election. */
const MAX_PAUSE_MS = 60
const MIN_ELECTION_MS = 600
const MAX_ELECTION_MS = 3_000

/**
 * The strong workload, in which a leader is cut off with entries that no other server has. The others continue, cut
 * their log, and perhaps elect another leader. The first leader returns and installs their snapshot over its own
 * entries. Then the new leader is gone, or cut off with another server. The next leader depends on what the returned
 * server made of the snapshot.
 */
export const snapshotHunt: Workload = {
  ...strong,
  name: 'snapshot-hunt',
  begin(run) {
    strong.begin(run)
    new SnapshotHunt(run, 'snapshot-hunt').begin()
  },
}

class SnapshotHunt extends Hunt {
  protected play(draw: SeededRandom): void {
    this.when(
      () => this.leaders().find(({ status }) => isWhole(status, this.run.options.node.raft?.maxVoters)),
      ({ server, status: { commit } }) => {
        // Its first write opens a session, which is an entry too: later ones enter its log at once.
        this.write(server, 1)
        this.when(
          () =>
            this.leaders().find((leader) => leader.server === server && leader.status.commit >= commit + 2),
          (first) => {
            this.cutOff(server)
            this.write(server, draw.pick(TAILS))
            this.othersGoOn(first, draw)
          },
        )
      },
    )
  }

  private othersGoOn(first: Leader, draw: SeededRandom): void {
    const isReplacedFirst = draw.chance(0.5)
    let nextUs = 0
    const look = () => {
      const leader = this.leaders().find(({ status }) => status.term > first.status.term)
      if (!leader?.status.committedInTerm) return undefined
      const { configuration, firstIndex } = leader.status
      const isCut = firstIndex > first.status.lastIndex + 1
      const isReplaced = !isReplacedFirst || !configuration.voters.includes(first.status.id)
      if (isCut && isReplaced) return leader
      if (this.run.nowUs >= nextUs) {
        nextUs = this.run.nowUs + NEWS_EVERY_MS * 1_000
        if (!isCut) this.write(leader.server, NEWS)
        // The leader promotes another server by itself.
        if (!isReplaced) this.demote(leader.server, first.status.id)
      }
      return undefined
    }
    const then = (second: Leader) => {
      // Otherwise it would first receive what the others wrote before they cut their log.
      this.breakLinks(first.server)
      this.heal()
      this.firstReturns(first.server, second, draw)
    }
    this.when(look, then)
  }

  private demote(server: Server<MeshNode>, node: NodeId): void {
    this.run.cluster.within(server, (within) => strongOf(within).proposeChange({ kind: 'demote', node }))
  }

  /** As soon as it has what the others had cut away, the next election follows. */
  private firstReturns(first: Server<MeshNode>, second: Leader, draw: SeededRandom): void {
    this.when(
      () => (commitOf(first.node) >= second.status.snapshotIndex ? true : undefined),
      () => {
        this.after(draw.uniform() * MAX_PAUSE_MS, () => {
          const others = this.run.cluster.servers.filter((one) => one !== first && one !== second.server)
          if (draw.chance(0.3)) this.fell(second.server)
          else this.cutOff(first, draw.pick(others))
          this.after(draw.integer(MIN_ELECTION_MS, MAX_ELECTION_MS), () => this.endRound())
        })
      },
    )
  }

  /** Many entries, and a state that does not grow by them. */
  private write(server: Server<MeshNode>, count: number): void {
    const success = [{ kind: 'put', key: 'hunt', value: new Uint8Array(NEWS_BYTES), lease: 0 } as const]
    this.run.cluster.within(server, (node) => {
      for (let number = 0; number < count; number++) {
        strongOf(node)
          .transact({ success }, { timeoutMs: 1_000 })
          .catch(() => undefined)
      }
    })
  }
}

function commitOf(node: MeshNode | undefined): number {
  return (node && strongOf(node).status()?.raft.commit) ?? 0
}

/** All possible voters vote and answer, and the leader can commit. */
function isWhole({ committedInTerm, configuration, members }: RaftStatus, voters = 1): boolean {
  return committedInTerm && configuration.voters.length === voters && members.every(({ active }) => active)
}
