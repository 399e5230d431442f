import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { RaftStatus } from '../../src/consensus/raft/status.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import { Hunt } from './hunt.js'
import { strong } from './strong.js'
import type { Workload } from './workload.js'

const ON_DISK_MS = 500
/** Two members of three commit for this long what the third one and the copy do not have. */
const MIN_BEHIND_MS = 200
const MAX_BEHIND_MS = 700
/** The two members without the committed entries are alone for this long: enough for links, numbering and elections. */
const MIN_ALONE_MS = 3_000
const MAX_ALONE_MS = 5_000

/**
 * The strong workload among three voters. Two commit while the third is cut off. Then the disk of one of the two is put
 * back from a copy taken before. Meanwhile the other one, which alone has the committed entries, is down. If the older
 * copy voted as before, it and the third would be a majority without these entries.
 */
export const olderCopyHunt: Workload = {
  ...strong,
  name: 'older-copy-hunt',
  begin(run) {
    strong.begin(run)
    new OlderCopyHunt(run, 'older-copy-hunt').begin()
  },
}

class OlderCopyHunt extends Hunt {
  protected play(draw: SeededRandom): void {
    this.when(
      () => this.leaders().find(({ status }) => isWhole(status)),
      // By then all disks record that there are three voters. From an earlier copy, no server could detect that it is
      // older.
      ({ server }) => this.after(ON_DISK_MS, () => this.copy(server, draw)),
    )
  }

  private copy(leader: Server<MeshNode>, draw: SeededRandom): void {
    const others = this.run.cluster.servers.filter((other) => other !== leader)
    const [behind, follower] = draw.shuffle(others) as [Server<MeshNode>, Server<MeshNode>]
    const [older, knowing] = draw.chance(0.5) ? [follower, leader] : [leader, follower]
    const takenUs = this.run.nowUs
    const copy = older.backUp()
    this.cutOff(behind)
    this.after(draw.integer(MIN_BEHIND_MS, MAX_BEHIND_MS), () => {
      const { cluster } = this.run
      if (!cluster.mayLoseDisk(older.number)) return this.endRound()
      this.fell(older)
      older.replaceDisk(copy)
      cluster.diskReplaced(older.number, takenUs)
      older.start()
      this.fell(knowing)
      this.heal()
      this.after(draw.integer(MIN_ALONE_MS, MAX_ALONE_MS), () => this.endRound())
    })
  }
}

/** All servers vote under their current identities and answer, and no membership change is under way. */
function isWhole({ committedInTerm, configuration, members }: RaftStatus): boolean {
  const isSettled = committedInTerm && members.length === 3 && members.every(({ active }) => active)
  return isSettled && configuration.voters.length === 3
}
