import type { Environment } from '../../../src/base/ports/environment.js'
import { pause } from '../../../src/base/util/deadline.js'
import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import type { Server } from '../../cluster/server.js'
import type { Run } from '../../run/run.js'
import { gameFailure } from '../travellers-inventory.js'

/** This is time enough for a crash and a login elsewhere. */
const MOST_STALL_MS = 6_000

export interface LineQuality {
  /** The longest time that a statement or an answer travels without a fault. */
  readonly oneWayMs: number
  /** The share of statements whose connection breaks. A quarter as many stall. */
  readonly failureShare: number
  /** No statement that is sent after this time meets a fault. */
  readonly faultyUntilUs: number
}

/** The way from one process to the database. A statement that has been sent runs whatever becomes of its sender. */
export class Line {
  readonly environment: Environment
  private readonly generation: number
  private readonly troubleUntilUs = { away: 0, stalled: 0 }

  constructor(
    private readonly run: Run,
    readonly server: Server<MeshNode>,
    node: MeshNode,
    private readonly quality: LineQuality,
    private readonly random: SeededRandom,
  ) {
    this.environment = coreOf(node).environment
    this.generation = server.generation
  }

  get isAlive(): boolean {
    return this.server.generation === this.generation && this.server.state !== 'down'
  }

  become(trouble: 'away' | 'stalled', forMs: number): void {
    this.troubleUntilUs[trouble] = Math.min(this.run.nowUs + forMs * 1_000, this.quality.faultyUntilUs)
  }

  async send<Answer>(statement: () => Answer): Promise<Answer> {
    const { quality, random, run } = this
    const share = run.nowUs < quality.faultyUntilUs ? quality.failureShare : 0
    const breaks = random.chance(share)
    if (this.is('away') || (breaks && random.chance(0.3))) return this.fail()
    const mostMs = this.is('stalled') || random.chance(share / 4) ? MOST_STALL_MS : quality.oneWayMs
    const running = new Promise<Answer>((resolve) =>
      run.cluster.after(random.uniform() * mostMs, () => resolve(statement())),
    )
    // The sender may hear of the failure before its statement has run.
    if (breaks) return this.fail()
    const answer = await running
    if (this.is('away')) return this.fail()
    await this.travelBack()
    return answer
  }

  private is(trouble: 'away' | 'stalled'): boolean {
    return this.run.nowUs < this.troubleUntilUs[trouble]
  }

  private async fail(): Promise<never> {
    await this.travelBack()
    throw gameFailure('the connection to the database is lost')
  }

  /** It waits in the sender's process, and never ends if that dies. */
  private travelBack(): Promise<void> {
    return pause(this.environment.scheduler, this.random.uniform() * this.quality.oneWayMs)
  }
}
