import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { Receipt } from '../../src/items/storage/receipt.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { faultInOrders, ORDERS, type Order } from '../checkers/retried-once.js'
import type { Server } from '../cluster/server.js'
import { keptOf } from '../run/kept.js'
import type { Run } from '../run/run.js'
import { attempt } from './attempt.js'
import { comeAbout } from './come-about.js'
import { COLLECTED_WITHIN_MS, forwardVotes } from './forwarded-votes.js'
import type { Workload } from './workload.js'

const ORDERS_PER_SECOND = 2
const MAX_RETRY_MS = 2_000
/** Long enough for a server to give up on rights that are out of reach, and for the report that follows. */
const SETTLED_WITHIN_MS = 60_000
export const RESOLVED_WITHIN_MS = 20_000
/** Errors that a caller must expect while servers and links fail. */
const EXPECTED_ERRORS = new Set([
  'NOT_RUNNING',
  'DISK_FULL',
  'JOURNAL_FAILED',
  'OVERLOADED',
  'OUTCOME_UNKNOWN',
  'CONFLICT',
  'LEVEL_NOT_REACHED',
  'READ_LEVEL_NOT_REACHED',
])

const ordersOfRuns = new WeakMap<Run, Order[]>()

/**
 * Callers who repeat a deposit at other servers, often before those have heard of it, while players take some of the
 * items. In the end each order has taken effect once, or every server reports it until it is resolved (W19). The healed
 * mesh also gets forwarded votes (W29).
 */
export const retries: Workload = {
  name: 'retries',
  finishMs: COLLECTED_WITHIN_MS + SETTLED_WITHIN_MS + RESOLVED_WITHIN_MS + 5_000,
  begin(run) {
    const random = run.cluster.kernel.random.fork('workload-retries')
    const count = Math.ceil((ORDERS_PER_SECOND * run.options.safetyMs) / 1000)
    const orders = Array.from({ length: count }, (_, number) => planOrder(run, random.fork(number), number))
    ordersOfRuns.set(run, orders)
  },
  finish(run) {
    // Resolving comes last, because it would end the duplicates of the votes too.
    void forwardVotes(run).then(() => settleOrders(run))
  },
}

function settleOrders(run: Run): void {
  const nodes = () => run.cluster.servers.flatMap(({ node }) => node ?? [])
  comeAbout(run, 'W19', 'the retried orders were not settled', SETTLED_WITHIN_MS, () => {
    const fault = faultInOrders(ordersOfRuns.get(run)!, nodes())
    if (fault === undefined) resolveAll(run, nodes)
    return fault
  })
}

/** Resolves the duplicates that have been accounted for, since the final audit expects none. */
export function resolveAll(run: Run, nodes: () => MeshNode[]): void {
  run.checked('W19')
  run.cluster.within(run.cluster.servers[0]!, ({ duplicates }) => {
    for (const duplicate of duplicates.list()) duplicates.resolve(duplicate)
  })
  comeAbout(run, 'W19', 'resolved duplicates did not disappear', RESOLVED_WITHIN_MS, () => {
    const [left] = nodes().flatMap(({ duplicates }) => duplicates.list())
    return left?.operationId
  })
}

function planOrder(run: Run, draw: SeededRandom, number: number): Order {
  const { cluster, options } = run
  const order: Order = {
    id: `order-${number}`,
    item: `sim:order_${number}`,
    kind: draw.pick(['deposit', 'deposit', 'insert', 'batch'] as const),
    amount: BigInt(draw.integer(1, 9)),
    isAcknowledged: false,
    spent: { least: 0n, most: 0n },
  }
  const later = (atMs: number, task: () => void) => {
    cluster.after(Math.min(atMs, options.safetyMs - 1), task)
    run.plannedEvents += 1
  }
  const atMs = draw.uniform() * options.safetyMs
  const first = draw.pick(cluster.servers)
  later(atMs, () => submit(run, order, first))
  for (let left = draw.integer(1, 3); left > 0; left--) {
    const server = draw.pick(cluster.servers)
    const retry = draw.chance(0.2)
      ? () => checkAndAttempt(run, order, server, first)
      : () => submit(run, order, server)
    later(atMs + draw.pick([1, MAX_RETRY_MS]) * draw.uniform(), retry)
  }
  for (let left = draw.pick([0, 0, 1, 3]); left > 0; left--) {
    const server = draw.pick(cluster.servers)
    const most = BigInt(draw.integer(1, 9))
    later(atMs + MAX_RETRY_MS * draw.uniform(), () => spend(run, order, server, most))
  }
  return order
}

function submit(run: Run, order: Order, server: Server<MeshNode>): void {
  const { amount, id, item, kind } = order
  call(run, server, id, async (node) => {
    const storage = node.storage(ORDERS)
    const options = { operationId: id }
    const receipt =
      kind === 'batch'
        ? storage.batch([{ item, deposit: amount }], options)
        : storage[kind](item, amount, options)
    await receipt.durable
    order.isAcknowledged = true
    await requireHeldByAll(run, order, node, receipt)
  })
}

/** A receipt that reports STRONG speaks of the operation, whichever server made it. */
async function requireHeldByAll(run: Run, { id }: Order, node: MeshNode, receipt: Receipt): Promise<void> {
  const known = new Set(node.members.list().map(({ serverId }) => serverId))
  await receipt.reached('STRONG', { timeoutMs: 1_000 })
  for (const { name, node: other, number } of run.cluster.servers) {
    if (other && known.has(name) && ![...keptOf(other)].includes(`operation ${id}`))
      run.fail('W19', `a receipt of ${id} reports STRONG, and ${name} has not heard of it`, number)
  }
}

function checkAndAttempt(run: Run, order: Order, server: Server<MeshNode>, first: Server<MeshNode>): void {
  call(run, server, `check ${order.id}`, async (node) => {
    await node.storage(ORDERS).checkOperation(order.id, { triedAt: first.name, timeoutMs: 500 })
    run.cluster.after(0, () => submit(run, order, server))
  })
}

function spend(run: Run, { item, spent }: Order, server: Server<MeshNode>, most: bigint): void {
  call(run, server, `take ${item}`, async (node) => {
    // Until the withdrawal is durable, it may have taken any amount up to `most`.
    spent.most += most
    const withdrawal = await node.storage(ORDERS).take(item, most, { timeoutMs: 300 })
    spent.most -= most - withdrawal.amount
    await withdrawal.durable
    spent.least += withdrawal.amount
  })
}

const call: typeof attempt = (run, server, what, task) => attempt(run, server, what, task, EXPECTED_ERRORS)
