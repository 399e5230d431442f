import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import { guestsOf, lastingIn, takesNewNames } from '../run/guests.js'
import type { Run } from '../run/run.js'
import { withdrawals } from './withdrawals.js'
import type { Workload } from './workload.js'

/** How long a guest runs, and is away. */
const LIFE_MS = [60, 200] as const
/** The guest that keeps its name runs for so long in every twelfth life: enough to fold what it was before. */
const LONG_LIFE_MS = [2_500, 3_500] as const
const LONG_LIFE_EVERY = 12
const AWAY_MS = [5, 20] as const
const LOOK_MS = 10
/**
 * Share of the lives of the guest that keeps its name which end with a crash. Other names never return, so they must leave properly.
 */
const DEATH_SHARE = 0.3
/** The last lives end this long before the end, so that they can end properly. */
const LAST_MS = 3_000

/**
 * Deposits and withdrawals, while guests come and go hundreds of times. One guest keeps its name, the other one has a
 * new name each time.
 */
export const longLives: Workload = {
  ...withdrawals,
  name: 'long-lives',
  begin(run) {
    withdrawals.begin(run)
    for (const guest of guestsOf(run)) new GuestLives(run, guest).look()
  },
}

/**
 * Starts and ends one guest again and again. Every `LOOK_MS` it looks at the guest's state:
 *
 *     down      a new life begins after a few milliseconds
 *     running   the life ends when its time is up, with a stop or a crash
 *
 * Near the end of the run the present life is the last one. It ends in a way that the mesh notices, and the guest stays down.
 */
class GuestLives {
  private readonly draw: SeededRandom
  private readonly keepsName: boolean
  private readonly lastLivesFromUs: number
  private lifeEndsUs = 0
  /** An earlier life may end unnoticed, and leave its name as that of a dead server. A last life then has to clear that name. */
  private needsLastLife = false

  constructor(
    private readonly run: Run,
    private readonly guest: Server<MeshNode>,
  ) {
    this.draw = run.cluster.kernel.random.fork(`lives of ${guest.name}`)
    this.keepsName = !takesNewNames(run.options, guest.number)
    this.lastLivesFromUs = run.nowUs + (run.options.safetyMs - LAST_MS) * 1_000
  }

  look(): void {
    const { guest, run } = this
    if (run.over) return
    if (guest.state === 'down') {
      // A server that is held down ignores every later start, such as the one that heals the run.
      guest.heldDown = this.isNearEnd && !this.needsLastLife
      if (!guest.heldDown) this.beginLife()
      return
    }
    if (guest.state === 'running' && run.nowUs >= this.lifeEndsUs) {
      if (this.isNearEnd) this.endLastLife()
      else this.endLife()
    }
    run.cluster.after(LOOK_MS, () => this.look())
  }

  private get isNearEnd(): boolean {
    return this.run.nowUs > this.lastLivesFromUs
  }

  private beginLife(): void {
    const { draw, guest, run } = this
    run.cluster.after(draw.integer(...AWAY_MS), () => guest.start())
    const isLong = this.keepsName && guest.generation % LONG_LIFE_EVERY === 0
    const [shortestMs, longestMs] = isLong ? LONG_LIFE_MS : LIFE_MS
    this.lifeEndsUs = run.nowUs + draw.integer(shortestMs, longestMs) * 1_000
    run.cluster.after(AWAY_MS[1] + LOOK_MS, () => this.look())
  }

  private endLife(): void {
    this.needsLastLife = this.keepsName
    if (this.keepsName && this.draw.chance(DEATH_SHARE)) this.guest.kill()
    else this.guest.stop()
  }

  /** The guest must announce its departure to a lasting server, since the other guest may leave before it passes that on. */
  private endLastLife(): void {
    const { guest, run } = this
    const lasting = run.options.names.slice(0, lastingIn(run.options))
    if (!guest.node?.members.list().some(({ linked, serverId }) => linked && lasting.includes(serverId)))
      return
    this.needsLastLife = false
    guest.stop()
  }
}
