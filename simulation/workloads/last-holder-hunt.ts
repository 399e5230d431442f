import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { CatchUps } from '../../src/mesh/gossip/core/catch-ups.js'
import { DeltaSender } from '../../src/mesh/gossip/core/delta-sender.js'
import type { Peer, Topic } from '../../src/mesh/gossip/core/peer.js'
import { RecentDeltas } from '../../src/mesh/gossip/core/recent-deltas.js'
import { inspect } from '../../src/node/inspect.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { hasAll } from '../../src/state/partition/replica-state.js'
import type { Server } from '../cluster/server.js'
import type { Run } from '../run/run.js'
import { cutBetween } from './cut-between.js'
import { ask, wishOf, withdrawals } from './withdrawals.js'
import type { Workload } from './workload.js'

/** More than fits the first delta on a link. */
const KINDS = 80
const BATCHES = 4
const BATCH_MS = 60
/** Time for new links, and for one of them to bring a part of what was written. */
const HUNT_MS = 1_500
const ROUND_MS = 4_000
/** Time for the others to exchange what they have of the dead writer. */
const SPREAD_MS = 1_000
const USUAL_GRANTS = 64

/**
 * The workload of withdrawals, and a server without a disk that dies while others are catching up with it. It writes
 * the same items several times. Meanwhile each of the others is cut off at another moment, so they hold different old
 * cells. When all are linked again, each link of the writer takes one delta and stalls. The writer dies as soon as
 * somebody has a part of its writes. That part waits, and is dropped (D7). In a third of the runs it is merged, as that of a
 * catch-up beyond the bounds is (D5).
 */
export const lastHolderHunt: Workload = {
  ...withdrawals,
  name: 'last-holder-hunt',
  begin(run) {
    withdrawals.begin(run)
    // Disable the cache of recent deltas, which would resend them verbatim with no overwritten cell left out.
    run.override(RecentDeltas.prototype, 'find', () => () => undefined)
    const random = run.cluster.kernel.random.fork('last-holder-hunt')
    const writer = run.cluster.servers.at(-1)!
    let hunted: string | undefined
    const stalled = new WeakSet<Peer>()
    const links = DeltaSender.prototype as unknown as { sendNews(peer: Peer): boolean }
    run.override(links, 'sendNews', (original) => {
      return function (this: typeof links, peer) {
        const isHunted = hunted !== undefined && run.cluster.kernel.owner?.server === writer.number
        if (isHunted && stalled.has(peer)) return false
        if (isHunted) stalled.add(peer)
        return original.call(this, peer)
      }
    })
    // Without the wait, half of a write to several pages of grants could stay: see docs/reference/limits.md.
    const waits = run.options.listedGrants < USUAL_GRANTS
    run.override(CatchUps.prototype, 'holds', (original) => {
      return function (this: CatchUps, peer, delta, bytes) {
        if (delta.replica === hunted && peer.server === writer.name && delta.horizon > delta.to) {
          hunted = undefined
          run.cluster.after(0, () => fell(run, writer, random.integer(200, 1_000)))
          if (waits) run.cluster.after(SPREAD_MS, () => checkExact(run, delta))
        }
        return waits && original.call(this, peer, delta, bytes)
      }
    })
    let round = 0
    for (let atMs = 1_000; atMs + ROUND_MS < run.options.safetyMs; atMs += ROUND_MS) {
      const draw = random.fork(round++)
      run.cluster.after(atMs, () => play(run, writer, draw))
      run.cluster.after(atMs + BATCHES * BATCH_MS, () => {
        hunted = writer.node?.status().replica
      })
      run.cluster.after(atMs + BATCHES * BATCH_MS + HUNT_MS, () => {
        hunted = undefined
      })
    }
    run.plannedEvents += round
  },
}

function checkExact(run: Run, { partition, replica }: Topic): void {
  for (const { name, node, number } of run.cluster.servers) {
    const state = node && inspect(node).partitions.get(partition)?.replica(replica)
    if (!state) continue
    run.checked('D7')
    if (!hasAll(state)) run.fail('D7', `${name} has merged a part of a catch-up with ${replica}`, number)
  }
}

function play(run: Run, writer: Server<MeshNode>, draw: SeededRandom): void {
  const { servers } = run.cluster
  const endMs = BATCHES * BATCH_MS
  for (let batch = 0; batch < BATCHES; batch++)
    run.cluster.after(batch * BATCH_MS, () => write(run, writer, draw.fork(batch)))
  const others = draw.shuffle(servers.filter((server) => server !== writer))
  for (const [position, server] of others.entries()) {
    const cutMs = position * BATCH_MS + draw.integer(0, BATCH_MS / 2)
    run.cluster.after(cutMs, () => {
      const heal = cutBetween(
        run,
        [server],
        servers.filter((other) => other !== server),
      )
      run.cluster.after(endMs - cutMs, heal)
    })
  }
  run.cluster.after(endMs, () => {
    for (const one of servers) for (const other of servers) breakLink(run, one, other)
  })
}

function write(run: Run, server: Server<MeshNode>, draw: SeededRandom): void {
  const place = run.places.find(({ world }) => world === undefined)!
  for (let kind = 0; kind < KINDS; kind++) {
    const by = `hunt-${run.named.size}`
    const wish = {
      kind: 'deposit',
      item: `sim:rewritten_${kind}`,
      amount: 1n,
      operationId: undefined,
    } as const
    ask(run, wishOf(run, { ...wish, server, place, target: place, by, draw: draw.fork(kind) }))
  }
}

/** What the server has sent and the network has not delivered is lost. */
function fell(run: Run, server: Server<MeshNode>, forMs: number): void {
  server.losePower()
  for (const other of run.cluster.servers) breakLink(run, server, other)
  run.cluster.after(forMs, () => server.start())
}

function breakLink(run: Run, one: Server<MeshNode>, other: Server<MeshNode>): void {
  if (one !== other) run.cluster.network.breakConnections(one.number, other.number, 'reset')
}
