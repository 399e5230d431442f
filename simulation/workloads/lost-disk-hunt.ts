import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { RaftStatus } from '../../src/consensus/raft/status.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import { Hunt } from './hunt.js'
import { strong } from './strong.js'
import type { Workload } from './workload.js'

/** Two members of three commit for this long while the third one is cut off. */
const MIN_BEHIND_MS = 200
const MAX_BEHIND_MS = 1_000
/** The two members without the committed entries are alone for this long: enough for links, numbering and elections. */
const MIN_ALONE_MS = 3_000
const MAX_ALONE_MS = 5_000

/**
 * The strong workload among three voters. Two commit while the third is cut off. Then one of the two loses its disk and
 * returns with an empty one under its old name. Meanwhile the other one, which alone has the committed entries, loses
 * its power. If the emptied server voted as before, it and the third would be a majority without these entries. At the
 * end the server with the entries returns, and the emptied server becomes a voter again.
 */
export const lostDiskHunt: Workload = {
  ...strong,
  name: 'lost-disk-hunt',
  begin(run) {
    strong.begin(run)
    new LostDiskHunt(run, 'lost-disk-hunt').begin()
  },
}

class LostDiskHunt extends Hunt {
  protected play(draw: SeededRandom): void {
    this.when(
      () => this.leaders().find(({ status }) => isWhole(status)),
      ({ server: leader }) => {
        const [behind, follower] = draw.shuffle(
          this.run.cluster.servers.filter((other) => other !== leader),
        ) as [Server<MeshNode>, Server<MeshNode>]
        const [emptied, knowing] = draw.chance(0.5) ? [follower, leader] : [leader, follower]
        this.cutOff(behind)
        this.after(draw.integer(MIN_BEHIND_MS, MAX_BEHIND_MS), () => {
          if (!this.losesItsDisk(emptied)) return this.endRound()
          this.fell(knowing)
          this.heal()
          this.after(draw.integer(MIN_ALONE_MS, MAX_ALONE_MS), () => this.endRound())
        })
      },
    )
  }

  private losesItsDisk(server: Server<MeshNode>): boolean {
    const { cluster } = this.run
    if (!cluster.mayLoseDisk(server.number)) return false
    this.fell(server)
    server.replaceDisk(new Map())
    cluster.diskReplaced(server.number, undefined)
    server.start()
    return true
  }
}

/** All servers vote under their current identities and answer. */
function isWhole({ committedInTerm, configuration, members }: RaftStatus): boolean {
  return committedInTerm && configuration.voters.length === 3 && members.every(({ active }) => active)
}
