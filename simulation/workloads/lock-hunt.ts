import { DEFAULT_LEASE_TTL_MS } from '../../src/base/model/timings.js'
import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import { Hunt } from './hunt.js'
import { LOCK_STEP_MS, lock, strong } from './strong.js'
import type { Workload } from './workload.js'

const LOCK = 'lock-hunt'
/** Longer than the group keeps what a silent server holds. */
const HELD_MS = 1.4 * DEFAULT_LEASE_TTL_MS
const MAX_JUMP_MS = 60_000

/**
 * The strong workload, and a server that holds a lock for seconds is cut off until the group gives the lock to another
 * one. Meanwhile all wall clocks jump by up to a minute: leases know nothing of them.
 */
export const lockHunt: Workload = {
  ...strong,
  name: 'lock-hunt',
  begin(run) {
    strong.begin(run)
    new LockHunt(run, 'lock-hunt').begin()
  },
}

class LockHunt extends Hunt {
  protected play(draw: SeededRandom): void {
    if (draw.fork('scene').chance(0.3)) this.passAcrossACut(draw)
    else this.loseALease(draw)
  }

  /** The lock passes by way of the leader between two followers that cannot send each other their writes. */
  private passAcrossACut(draw: SeededRandom): void {
    this.when(
      () => this.leaders().find(({ status }) => status.committedInTerm),
      (leader) => {
        const [one, other] = draw.shuffle(this.run.cluster.servers.filter((each) => each !== leader.server))
        this.cutApart(one!, other!)
        for (const server of [one!, other!]) this.lock(server, 1)
        this.after(draw.integer(1_000, 6_000), () => this.endRound())
      },
    )
  }

  private loseALease(draw: SeededRandom): void {
    const [holder, ...others] = draw.shuffle(this.run.cluster.servers)
    this.when(
      () => this.leaders().find(({ status }) => status.committedInTerm),
      () => {
        // A short operation writes behind the cut, and then cannot record its release.
        this.lock(holder!, draw.fork('short').chance(0.3) ? 2_000 : HELD_MS)
        this.after(draw.integer(300, 1_000), () => {
          this.cutOff(holder!)
          this.jump(draw)
          for (const other of others) this.lock(other, draw.integer(500, 2_000))
          this.after(draw.integer(DEFAULT_LEASE_TTL_MS, HELD_MS), () => this.jump(draw))
          this.after(HELD_MS, () => this.endRound())
        })
      },
    )
  }

  private lock(server: Server<MeshNode>, forMs: number): void {
    this.run.cluster.within(server, (node) => {
      lock({ run: this.run, server, node }, LOCK, Math.ceil(forMs / LOCK_STEP_MS), HELD_MS)
    })
  }

  private jump(draw: SeededRandom): void {
    for (const { machine } of this.run.cluster.servers)
      machine.clock.jump(draw.integer(-MAX_JUMP_MS, MAX_JUMP_MS))
  }
}
