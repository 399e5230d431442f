import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { RaftStatus } from '../../src/consensus/raft/status.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import type { Run } from '../run/run.js'
import { strongOf } from '../strong/access.js'
import { cutBetween } from './cut-between.js'

const LOOK_EVERY_MS = 2
/** An act that has not happened within this time is given up, and the hunt starts again. */
const ACT_WITHIN_MS = 4_000
const BREAK_MS = 500

export interface Leader {
  readonly server: Server<MeshNode>
  readonly status: RaftStatus
}

/**
 * A history that must not harm the strong group, repeated with different delays. It waits for a state of the group and
 * acts in it. When the time for faults is over, everything is repaired.
 */
export abstract class Hunt {
  private readonly random: SeededRandom
  private readonly untilUs: number
  private readonly heals: (() => void)[] = []
  private round = 0

  constructor(
    protected readonly run: Run,
    name: string,
  ) {
    this.random = run.cluster.kernel.random.fork(name)
    this.untilUs = run.nowUs + run.options.safetyMs * 1_000
  }

  begin(): void {
    this.play(this.random.fork(this.round++))
  }

  protected abstract play(draw: SeededRandom): void

  protected endRound(): void {
    this.heal()
    for (const server of this.run.cluster.servers) if (server.state === 'down') server.start()
    if (this.run.nowUs < this.untilUs) this.after(BREAK_MS, () => this.begin())
  }

  protected leaders(): Leader[] {
    return this.run.cluster.servers.flatMap((server) => {
      const status = server.node && strongOf(server.node).status()?.raft
      return status?.role === 'leader' ? [{ server, status }] : []
    })
  }

  protected when<Found>(look: () => Found | undefined, then: (found: Found) => void): void {
    const giveUpUs = this.run.nowUs + ACT_WITHIN_MS * 1_000
    const again = () => {
      const found = look()
      if (found !== undefined) then(found)
      else if (this.run.nowUs > giveUpUs) this.endRound()
      else this.after(LOOK_EVERY_MS, again)
    }
    again()
  }

  /** Runs `act` in `ms`, unless the time for faults is over: then everything is repaired. */
  protected after(ms: number, act: () => void): void {
    this.run.cluster.after(ms, () => {
      if (this.run.over) return
      if (this.run.nowUs < this.untilUs) act()
      else this.heal()
    })
  }

  /** Cuts the server's power. Messages that it sent and the network has not delivered are lost. */
  protected fell(server: Server<MeshNode>): void {
    server.losePower()
    this.breakLinks(server)
  }

  /** Breaks the server's links. Messages on their way over them are never delivered. */
  protected breakLinks(server: Server<MeshNode>): void {
    for (const { number } of this.run.cluster.servers)
      if (number !== server.number) this.run.cluster.network.breakConnections(server.number, number, 'reset')
  }

  /** Cuts the network between these servers and the others. */
  protected cutOff(...side: readonly Server<MeshNode>[]): void {
    const others = this.run.cluster.servers.filter((server) => !side.includes(server))
    this.heals.push(cutBetween(this.run, side, others))
  }

  /** Cuts the network between two servers, which both still reach the others. */
  protected cutApart(one: Server<MeshNode>, other: Server<MeshNode>): void {
    this.heals.push(cutBetween(this.run, [one], [other]))
  }

  protected heal(): void {
    for (const heal of this.heals.splice(0)) heal()
  }
}
