import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { coreOf } from '../../src/node/internals.js'
import { LEAVING_FILE } from '../../src/node/lifecycle/interrupted-leave.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { GoneServers } from '../../src/state/model/gone-servers.js'
import type { Server } from '../cluster/server.js'
import { type Run, textOf } from '../run/run.js'
import { counters, hasCode } from './counters.js'
import { requireLateWritesListed, writeLate } from './late-writes.js'
import { awaitSecret, OperatorOfKeys, REFUSALS } from './operator-of-keys.js'
import { RetiringHunt, TIMEOUT_MS } from './retiring-hunt.js'
import type { Workload } from './workload.js'

const LOOK_EVERY_MS = 5
const RESTART_MS = 500
const RETIRE_TRIES = 15

/**
 * Deposits and withdrawals as in `counters`, while servers are lost and retired, leave, and come back with their old disks.
 * In every third run a server that leaves loses its power at the last step.
 * In runs with an even seed the operator also rotates the secret, removes servers, and invites them again.
 */
export const membership: Workload = {
  name: 'membership',
  begin(run) {
    counters.begin(run)
    run.onRunning((server, node) => restartWhenRetired(run, server, node))
    new Retirements(run, 'membership').begin()
  },
  finish(run) {
    awaitSecret(run)
    requireLateWritesListed(run)
  },
}

/** As its supervisor does: the next start begins as a new server. What nobody else knew is gone. */
export function restartWhenRetired(run: Run, server: Server<MeshNode>, node: MeshNode): void {
  const { generation } = server
  let isNoticed = false
  node.on('linkRefused', ({ by, reason }) => {
    if (by !== 'remote' || reason !== 'retired' || isNoticed) return
    isNoticed = true
    run.cluster.diskReplaced(server.number, undefined)
    run.cluster.after(RESTART_MS, () => {
      if (server.generation !== generation || run.over) return
      beginAgain(run, server)
      server.start()
    })
  })
}

/** Its next start begins as a new server. A founder that does must ask, for the group has answered. */
export function beginAgain(run: Run, server: Server<MeshNode>): void {
  server.kill()
  run.strong.answered()
  run.cluster.diskReplaced(server.number, undefined)
}

class Retirements extends RetiringHunt {
  private readonly keys = this.run.options.seed % 2 === 0 ? new OperatorOfKeys(this.run) : undefined

  protected play(draw: SeededRandom): void {
    const { servers } = this.run.cluster
    const [first, second, ...others] = draw.shuffle(servers) as [
      Server<MeshNode>,
      Server<MeshNode>,
      ...Server<MeshNode>[],
    ]
    this.after(draw.integer(500, 2_500), () => {
      if (this.keys && draw.chance(0.3)) {
        this.rotate(first, second, draw)
        return
      }
      if (draw.chance(0.3)) {
        this.leave(first, draw)
        return
      }
      const gone = draw.chance(0.3) ? [first, second] : [first]
      // Some go on alone, and nobody hears what they do.
      for (const server of gone) {
        if (draw.chance(0.5)) this.cutOff(server)
        else this.fell(server)
      }
      this.retire(gone, draw.pick(others), draw)
    })
  }

  private rotate(at: Server<MeshNode>, away: Server<MeshNode>, draw: SeededRandom): void {
    if (draw.chance(0.5)) this.cutOff(away)
    this.keys?.rotate(at, () => this.after(draw.pick([1, 5, 20, 60]), () => this.fell(at)))
    this.after(draw.integer(200, 4_000), () => this.endRound())
  }

  private leave(server: Server<MeshNode>, draw: SeededRandom): void {
    const { run } = this
    const leaving = server.node
    let hasEnded = false
    run.cluster.within(server, (node) => {
      run.ask(server, 'leave', node.stop({ depart: true }), (error) => {
        hasEnded = true
        if (error !== undefined && !hasCode(error, REFUSALS))
          run.fail('O2', `leave: ${textOf(error)}`, server.number)
        // The process ends with its node, also when the time for faults is over.
        if (error === undefined) beginAgain(run, server)
        run.cluster.after(draw.integer(200, 6_000), () => {
          if (!run.over) this.endRound()
        })
      })
    })
    if (server.node === undefined) this.endRound()
    else if (run.options.seed % 3 === 0)
      this.interrupt(server, () => !hasEnded && server.node === leaving, draw)
  }

  /** The server loses its power while its request to be fenced is under way. */
  private interrupt(server: Server<MeshNode>, isLeaving: () => boolean, draw: SeededRandom): void {
    this.after(LOOK_EVERY_MS, () => {
      if (!isLeaving()) return
      if (!server.machine.disk.image().has(`/data/${LEAVING_FILE}`) || draw.chance(0.3)) {
        this.interrupt(server, isLeaving, draw)
        return
      }
      this.fell(server)
      this.after(draw.integer(0, 3_000), () => this.endRound())
    })
  }

  /** The retired server takes a write while it is cut off, numbered if it ran all along and unnumbered after a start. */
  private goOnRetired(server: Server<MeshNode>, gone: GoneServers, draw: SeededRandom): void {
    const forMs = draw.integer(0, 8_000)
    // A removed server loses its directory when it is invited again.
    if (!this.keys) {
      this.cutOff(server)
      if (server.state === 'down' && !server.heldDown) server.start()
      this.after(forMs / 2, () => writeLate(this.run, server, gone))
    }
    this.after(forMs, () => this.endRound())
  }

  private retire(gone: readonly Server<MeshNode>[], at: Server<MeshNode>, draw: SeededRandom): void {
    const names = gone.map(({ name }) => name)
    const ask = (node: MeshNode) =>
      this.keys && draw.chance(0.3)
        ? this.keys.remove(node, gone)
        : node.members.retire(names, { timeoutMs: TIMEOUT_MS })
    const then = (node: MeshNode) =>
      this.goOnRetired(gone[0]!, coreOf(node).durableState.partitions.gone, draw)
    this.askToRetire(at, ask, then, RETIRE_TRIES)
  }
}
