import { NotLoadedError } from '../../src/base/model/errors.js'
import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { Joining } from '../../src/mesh/membership/joining.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import { formerIn } from '../run/for-joins.js'
import { type Run, textOf } from '../run/run.js'
import { scatter, type Workload } from './workload.js'

const VAULTS = 40
const KINDS = 50
const STOCK = 1_000n
/** The stock has reached all former servers by then. */
const JOINS_FROM_MS = 6_000
/** Far less than a load takes, and far more than a write to servers that have loaded. */
const QUORUM_TIMEOUT_MS = 1_000
const MESSAGE = 'motd'
const TALLY = { storage: 'tally', item: 'sim:tally' }

/**
 * New servers join a stocked mesh while players play on all of them. A joiner is ready only with the whole stock, and never calls
 * a full vault empty (N3, N5). It delays no write at QUORUM, and misses none (L2).
 */
export const joins: Workload = {
  name: 'joins',
  begin(run) {
    new Joins(run, run.cluster.kernel.random.fork('workload-joins')).begin()
  },
}

class Joins {
  /** The deposits in the tally that have reached QUORUM. */
  private acknowledged = 0n
  /** That number when each joiner ended its load. */
  private readonly dueAtLoad = new Map<string, bigint>()

  constructor(
    private readonly run: Run,
    private readonly random: SeededRandom,
  ) {}

  begin(): void {
    const { random, run } = this
    const former = formerIn(run.options)
    const noteLoad = (server: string) => this.dueAtLoad.set(server, this.acknowledged)
    run.override(Joining.prototype, 'loaded', (original) => {
      return function (this: Joining) {
        noteLoad((this as unknown as { options: { serverId: string } }).options.serverId)
        original.call(this)
      }
    })
    run.onRunning((server, node) => {
      if (server.number === 0) this.stock(node)
      if (server.number >= former) this.watch(server, node)
    })
    const spreadMs = random.pick([0, 100, 6_000])
    for (const joiner of run.members.slice(former))
      this.join(joiner, JOINS_FROM_MS + random.uniform() * spreadMs)
    scatter(run, random, 2 * run.options.operationsPerSecond, (_, draw) => this.play(draw))
  }

  private stock(node: MeshNode): void {
    node.state.set(MESSAGE, Uint8Array.of(1))
    for (let kind = 0; kind < KINDS; kind++)
      for (let vault = 0; vault < VAULTS; vault++)
        node.storage(`stock-${vault}`).deposit(`sim:stock_${kind}`, STOCK)
  }

  /** Some joiners crash halfway through their load, and start again with what they had. */
  private join(joiner: Server<MeshNode>, atMs: number): void {
    const { cluster } = this.run
    joiner.heldDown = true
    cluster.after(atMs, () => {
      joiner.heldDown = false
      joiner.start()
    })
    if (this.random.chance(0.7)) return
    cluster.after(atMs + this.random.integer(100, 1_500), () => {
      if (this.dueAtLoad.has(joiner.name)) return
      joiner.kill()
      cluster.after(200, () => joiner.start())
    })
  }

  private watch(server: Server<MeshNode>, node: MeshNode): void {
    const { run } = this
    this.look(server, node)
    run.ask(server, 'ready', node.ready, (error) => {
      if (error !== undefined) return
      run.checked('N3')
      const kinds = Array.from(
        { length: VAULTS },
        (_, vault) => node.storage(`stock-${vault}`).totals().kinds,
      )
      if (kinds.some((count) => count < KINDS))
        run.fail(
          'N3',
          `${server.name} is ready with ${Math.min(...kinds)} of a vault's ${KINDS} kinds`,
          server.number,
        )
      run.checked('L2')
      const due = this.dueAtLoad.get(server.name)!
      const found = node.storage(TALLY.storage).quantity(TALLY.item)
      if (found < due)
        run.fail(
          'L2',
          `${server.name} is ready with ${found} of ${due} that had reached QUORUM`,
          server.number,
        )
    })
  }

  private play(draw: SeededRandom): void {
    const { run } = this
    if (run.nowUs < JOINS_FROM_MS * 1_000) return
    const server = draw.pick(run.members)
    run.cluster.within(server, (node) => {
      const { standing } = node.status()
      this.look(server, node)
      if (standing === 'loading') this.take(server, node, draw)
      else if (standing === 'ready') this.read(server, node)
    })
    // Only its own writes reach a former server's joiners without a backlog, so the deposits are made there.
    const writer = run.members[draw.integer(0, formerIn(run.options) - 1)]!
    run.cluster.within(writer, (node) => this.write(writer, node))
  }

  /** Reads the vault that was stocked last, and the message of the day. Each read is refused, or has all that the mesh had before the joins. */
  private look(server: Server<MeshNode>, node: MeshNode): void {
    const { run } = this
    const vault = node.storage(`stock-${VAULTS - 1}`)
    const reads = {
      quantity: () => vault.quantity(`sim:stock_${KINDS - 1}`) > 0n,
      items: () => [...vault.items()].length === KINDS,
      totals: () => vault.totals().kinds === KINDS,
      storageIds: () => node.storageIds().length >= VAULTS,
      'state.get': () => node.state.get(MESSAGE) !== undefined,
    }
    for (const [name, isWhole] of Object.entries(reads)) {
      run.checked('N5')
      try {
        if (!isWhole()) run.fail('N5', `${name} on ${server.name} misses what the mesh holds`, server.number)
      } catch (error) {
        if (!(error instanceof NotLoadedError)) throw error
        if (node.status().standing === 'ready')
          run.fail('N5', `${server.name} is ready, and refuses ${name}`, server.number)
      }
    }
  }

  private take(server: Server<MeshNode>, node: MeshNode, draw: SeededRandom): void {
    const { run } = this
    const vault = node.storage(`stock-${draw.integer(0, VAULTS - 1)}`)
    const taken = vault.take(`sim:stock_${KINDS - 1}`, 1, { timeoutMs: draw.pick([0, 300, 5_000]) })
    const judged = taken.then(({ shortfall }) => {
      run.checked('N3')
      const isMisled =
        shortfall?.reason === 'storage-lacks' ||
        shortfall?.locked?.holders.some(({ state }) => state === 'away')
      if (isMisled) run.fail('N3', `a take on ${server.name} is told: ${shortfall?.message}`, server.number)
    })
    run.ask(server, 'a take while loading', judged, (error) => {
      if (error !== undefined) run.fail('O2', `a take on ${server.name}: ${textOf(error)}`, server.number)
    })
  }

  private write(server: Server<MeshNode>, node: MeshNode): void {
    const { run } = this
    const receipt = node.storage(TALLY.storage).deposit(TALLY.item, 1)
    run.ask(
      server,
      'a deposit at QUORUM',
      receipt.reached('QUORUM', { timeoutMs: QUORUM_TIMEOUT_MS }),
      (error) => {
        if (error === undefined) this.acknowledged += 1n
        else run.fail('L2', `a deposit on ${server.name} waits for a joiner: ${textOf(error)}`, server.number)
      },
    )
  }

  private read(server: Server<MeshNode>, node: MeshNode): void {
    const { acknowledged, run } = this
    const reading = node.storage(TALLY.storage).read(TALLY.item, { level: 'QUORUM' })
    const judged = reading.then((found) => {
      if (found < acknowledged)
        run.fail(
          'L2',
          `${server.name} reads ${found} of ${acknowledged} that had reached QUORUM`,
          server.number,
        )
    })
    run.ask(server, 'a read at QUORUM', judged, (error) => {
      if (error !== undefined) run.fail('O2', `a read on ${server.name}: ${textOf(error)}`, server.number)
    })
  }
}
