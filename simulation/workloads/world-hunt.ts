import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { DeltaSender } from '../../src/mesh/gossip/core/delta-sender.js'
import type { Peer } from '../../src/mesh/gossip/core/peer.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import { MOVING_WORLD } from '../run/for-worlds.js'
import type { Run } from '../run/run.js'
import { Hunt } from './hunt.js'
import type { Workload } from './workload.js'

const ITEM = 'sim:last_crumb'
const TIMEOUT_MS = 4_000
/** Time for the other host to apply the entry that asks for its confirmation. */
const ASKED_MS = 500
const SLOWDOWN = 1_000

/**
 * A server drops a world, and the host that confirms it loses power at once. That host must still have the last write of
 * the server that left (H2).
 *
 * The write has to arrive after the request for the confirmation. Otherwise the host's journal, which is one log, would
 * have made it durable together with that Raft entry.
 */
export const worldHunt: Workload = {
  name: 'world-hunt',
  begin(run) {
    new WorldHunt(run).begin()
  },
}

class WorldHunt extends Hunt {
  /** The server whose deltas are held back. */
  private stalled: Server<MeshNode> | undefined
  /** The host that lost power after its confirmation, until it has been examined. */
  private struck: Server<MeshNode> | undefined

  constructor(run: Run) {
    super(run, 'world-hunt')
    const isStalled = () =>
      this.stalled !== undefined && run.cluster.kernel.owner?.server === this.stalled.number
    const links = DeltaSender.prototype as unknown as { sendNews(peer: Peer): boolean }
    run.override(links, 'sendNews', (original) => {
      return function (this: typeof links, peer) {
        return !isStalled() && original.call(this, peer)
      }
    })
    run.onRunning((server, node) => {
      if (server !== this.struck) return
      this.struck = undefined
      run.checked('H2')
      if (chestOf(node).visible(ITEM) > 0n)
        run.fail(
          'H2',
          `${server.name} confirmed ${MOVING_WORLD}, and lost a withdrawal with its power`,
          server.number,
        )
    })
  }

  protected play(draw: SeededRandom): void {
    const [leaver, heir] = draw.shuffle(this.run.cluster.servers.slice(0, 2)) as [
      Server<MeshNode>,
      Server<MeshNode>,
    ]
    let hosts = 0
    for (const server of [leaver, heir])
      this.call(
        server,
        ({ worlds }) => worlds.add(MOVING_WORLD, { timeoutMs: TIMEOUT_MS }),
        () => hosts++,
      )
    this.when(
      () => hosts === 2 || undefined,
      () => {
        this.run.cluster.within(leaver, (node) => void chestOf(node).deposit(ITEM, 1))
        this.when(
          () => (heir.node && chestOf(heir.node).visible(ITEM) > 0n) || undefined,
          () => this.after(ASKED_MS, () => this.drop(leaver, heir)),
        )
      },
    )
  }

  /** The last write is a withdrawal of everything, so the leaver has no rights whose hand-over would wait for the heir. */
  private drop(leaver: Server<MeshNode>, heir: Server<MeshNode>): void {
    this.stalled = leaver
    const leave = async (node: MeshNode) => {
      const chest = chestOf(node)
      if (!chest.tryWithdraw(ITEM, chest.visible(ITEM))) throw new Error('the rights are elsewhere')
      await node.worlds.drop(MOVING_WORLD, { timeoutMs: TIMEOUT_MS })
    }
    let isDropped = false
    this.call(leaver, leave, () => (isDropped = true))
    this.after(ASKED_MS, () => {
      heir.machine.disk.slowdown = SLOWDOWN
      this.stalled = undefined
      this.when(
        () => isDropped || undefined,
        () => {
          this.struck = heir
          this.fell(heir)
          this.endRound()
        },
      )
    })
  }

  /** A call that fails lets the round run out. */
  private call(server: Server<MeshNode>, act: (node: MeshNode) => Promise<void>, done: () => void): void {
    this.run.cluster.within(server, (node) => {
      this.run.ask(server, 'world-hunt', act(node), (error) => {
        if (error === undefined) done()
      })
    })
  }

  protected override heal(): void {
    super.heal()
    this.stalled = undefined
    for (const { machine } of this.run.cluster.servers) machine.disk.slowdown = 1
  }
}

function chestOf(node: MeshNode) {
  return node.storage('crumbs', { world: MOVING_WORLD })
}
