import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { ORDERS } from '../checkers/retried-once.js'
import type { Server } from '../cluster/server.js'
import type { Run } from '../run/run.js'
import { attempt } from './attempt.js'
import { comeAbout } from './come-about.js'
import { Hunt } from './hunt.js'
import { restartWhenRetired } from './membership.js'
import { Mall, SETTLED_WITHIN_MS } from './repeated-ids.js'
import type { Workload } from './workload.js'

const STEP_TIMEOUT_MS = 3_000
const RETRY_MS = 1_000
const RETIRE_TRIES = 20

const huntsOfRuns = new WeakMap<Run, DuplicateHunt>()

/**
 * The buyers of `repeated-ids`, while servers that hold their ids are retired and folded. Each of those servers first
 * repeats a deposit of another server, and dies before it can take that back (W19).
 */
export const retiredIds: Workload = {
  name: 'retired-ids',
  finishMs: SETTLED_WITHIN_MS + 5_000,
  begin(run) {
    run.onRunning((server, node) => restartWhenRetired(run, server, node))
    const hunt = new DuplicateHunt(run, 'retired-ids')
    huntsOfRuns.set(run, hunt)
    hunt.begin()
  },
  finish(run) {
    const { mall, orders } = huntsOfRuns.get(run)!
    mall.close()
    comeAbout(run, 'W19', 'duplicates that are reversed or reported', SETTLED_WITHIN_MS, () => {
      run.checked('W19')
      for (const { name, node } of run.cluster.servers) {
        const reported = node?.duplicates.list().filter(({ state }) => state === 'unresolved')
        const isDoubled = (id: string) => node !== undefined && node.storage(ORDERS).visible(itemOf(id)) > 1n
        const hidden = orders.find(
          (id) => isDoubled(id) && !reported?.some(({ operationId }) => operationId === id),
        )
        if (hidden) return `${hidden} has taken effect twice, and ${name} does not report it`
      }
      return undefined
    })
  },
}

const itemOf = (order: string) => `sim:${order}`

class DuplicateHunt extends Hunt {
  readonly mall = new Mall(this.run)
  readonly orders: string[] = []
  /** The replica that each victim had when it died. */
  private readonly doomed = new Map<Server<MeshNode>, string>()

  protected play(draw: SeededRandom): void {
    const [victim, ...others] = draw.shuffle(this.run.cluster.servers) as [
      Server<MeshNode>,
      ...Server<MeshNode>[],
    ]
    // The first server by name is the likeliest successor, whose own cell competes with the one that it folds.
    const first = draw.chance(0.7)
      ? this.run.cluster.servers.find((each) => each !== victim)!
      : draw.pick(others)
    const operator = draw.pick(others.filter((each) => each !== first))
    this.reopen()
    // A buyer who loses power here leaves undone ids for the fold.
    this.after(draw.integer(1_000, 3_000), () => {
      this.fell(victim)
      victim.start()
      this.mall.closed.add(victim)
      this.after(RETRY_MS * 3, () =>
        this.whenDispensable(victim, () => this.duplicate(first, victim, operator)),
      )
    })
  }

  /** A retired server that has yet to learn of it would admit buyers, and lose their writes. */
  private reopen(): void {
    const { closed } = this.mall
    for (const server of closed) {
      if (server.node && server.node.status().replica !== this.doomed.get(server)) closed.delete(server)
    }
  }

  /** A retirement loses what only its server holds, which would hide the faults that this workload looks for. */
  private whenDispensable(victim: Server<MeshNode>, then: () => void): void {
    this.when(
      () => (this.mall.needs(victim) ? undefined : true),
      () => this.step(victim, (node) => node.flush('STRONG', { timeoutMs: STEP_TIMEOUT_MS }), then),
    )
  }

  private duplicate(first: Server<MeshNode>, victim: Server<MeshNode>, operator: Server<MeshNode>): void {
    const operationId = `order_${this.orders.length}`
    this.orders.push(operationId)
    const deposit = (node: MeshNode) => node.storage(ORDERS).deposit(itemOf(operationId), 1, { operationId })
    this.cutOff(first)
    this.step(
      first,
      (node) => deposit(node).durable,
      () =>
        this.step(
          victim,
          (node) => deposit(node).reached('QUORUM', { timeoutMs: STEP_TIMEOUT_MS }),
          () => {
            if (victim.node) this.doomed.set(victim, victim.node.status().replica)
            this.fell(victim)
            this.heal()
            this.retire(victim, operator, RETIRE_TRIES)
          },
        ),
    )
  }

  /** A server counts as dead only after a while, and until then its retirement is refused. */
  private retire(victim: Server<MeshNode>, operator: Server<MeshNode>, tries: number): void {
    if (tries === 0) this.endRound()
    else
      this.step(
        operator,
        (node) => node.members.retire([victim.name], { timeoutMs: STEP_TIMEOUT_MS }),
        () => this.after(RETRY_MS * 3, () => this.endRound()),
        () => this.after(RETRY_MS, () => this.retire(victim, operator, tries - 1)),
      )
  }

  /** Goes on with `otherwise` if the task fails, or if its process dies first. */
  private step(
    server: Server<MeshNode>,
    task: (node: MeshNode) => Promise<unknown>,
    then: () => void,
    otherwise = () => this.endRound(),
  ): void {
    let isOpen = true
    const goOn = (next: () => void) => {
      if (isOpen) this.after(0, next)
      isOpen = false
    }
    attempt(this.run, server, 'a step towards a retirement', async (node) => {
      try {
        await task(node)
        goOn(then)
      } finally {
        goOn(otherwise)
      }
    })
    this.after(2 * STEP_TIMEOUT_MS, () => goOn(otherwise))
  }
}
