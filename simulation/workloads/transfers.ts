import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { FORGOTTEN_AFTER_MS } from '../../src/items/withdrawals/core/demand.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import { type Run, textOf } from '../run/run.js'
import { comeAbout, inTurn, TIMEOUT_MS } from './come-about.js'
import { hasCode } from './counters.js'
import { scatter, type Workload } from './workload.js'

const ORE = ['sim:iron_ore', 'sim:gold_ore', 'sim:coal_ore']
/** No transfer takes it. */
const WASTE = 'sim:gravel'
/** By storage: where its items go, and which. Two are a ring, which one kind of item can leave. */
const LINES = [
  { from: 'mine', to: 'depot', items: ['sim:*_ore'] },
  { from: 'depot', to: 'vault', items: ['sim:iron_ore', 'sim:gold_ore'] },
  { from: 'left', to: 'right', items: ['*'] },
  { from: 'right', to: 'left', items: ['*'] },
  { from: 'right', to: 'hoard', items: ['sim:gold_ore'] },
] as const
const RING = [2, 3]
const STORAGES = ['mine', 'depot', 'vault', 'left', 'right', 'hoard'] as const
/** By item: storages that end up without it. */
type Leaves = Readonly<Record<string, readonly string[]>>
const LEAVES: Leaves = {
  'sim:iron_ore': ['mine', 'depot'],
  'sim:gold_ore': ['mine', 'depot'],
  'sim:coal_ore': ['mine'],
}
const RING_LEAVES: Leaves = { 'sim:gold_ore': ['left', 'right'] }
const MAX_OPERATIONS_PER_SECOND = 20
/** Share of deposits that are many times as large: after a rest, this shows what a transfer may move at once (T2). */
const HAUL_SHARE = 0.05
const HAUL = 32n
const FINAL_RATE = 100_000
/**
 * In a healed mesh the transfers move all items within this time, which includes borrowing the rights to them. A server
 * keeps a reserve if it withdrew, or ran the transfer, in the last 30 s. A server whose request was refused asks again
 * within 5 s, and gets half each time.
 */
const DRAINED_WITHIN_MS = 60_000
/** Items that can leave the ring rest on their way round, and the rights to them move from one owner to the next. */
const RING_LEFT_WITHIN_MS = 180_000
/** Errors with which a node refuses an operation: it has not happened. */
const REFUSALS = new Set(['NOT_RUNNING', 'NOT_LOADED', 'DISK_FULL', 'JOURNAL_FAILED', 'OVERLOADED'])
/** Deposits and withdrawals on all servers, while transfers move the items. */
export const transfers: Workload = {
  name: 'transfers',
  finishMs: RING_LEFT_WITHIN_MS + 5_000,
  begin(run) {
    const random = run.cluster.kernel.random.fork('workload-transfers')
    for (const storage of STORAGES) run.transfers.storages.add(storage)
    const rates = LINES.map((_, line) => random.fork(`rate ${line}`).pick([5, 100, 10_000]))
    for (const [line, rate] of rates.entries()) run.transfers.rates.set(idOf(line), rate)
    build(run)
    scatter(run, random, Math.min(run.options.operationsPerSecond, MAX_OPERATIONS_PER_SECOND), operate)
  },
  /** All items that a transfer must move arrive, wherever the rights to them were (T3). */
  finish(run) {
    for (const [line] of LINES.entries()) run.transfers.rates.set(idOf(line), FINAL_RATE)
    build(run)
    comeAbout(run, 'T3', 'not moved', DRAINED_WITHIN_MS, () => whatIsLeft(run, LEAVES))
    comeAbout(run, 'T3', 'not out of the ring', RING_LEFT_WITHIN_MS, () => whatIsLeft(run, RING_LEAVES))
  },
  /**
   * Stops the ring, after which no rights move for a reserve any more: the last checks see a mesh at rest. Voters still
   * send updates about leases that are renewed in their logs. So no two servers need be equal at any moment.
   */
  rest(run) {
    const stop = RING.map((line) => (node: MeshNode) => {
      return node.transfers.update(idOf(line), { enabled: false }, { timeoutMs: TIMEOUT_MS })
    })
    let isReported = false
    inTurn(run, stop, () => {
      isReported = true
    })
    let movedUs = run.nowUs
    comeAbout(run, 'C2', 'not at rest', DRAINED_WITHIN_MS, () => {
      const reason = isReported ? whatMoves(run) : 'the ring is to be stopped yet'
      if (reason !== undefined) movedUs = run.nowUs
      return run.nowUs - movedUs < FORGOTTEN_AFTER_MS * 1_000 ? (reason ?? 'reserves move') : undefined
    })
  },
}

function idOf(line: number): string {
  return `01a209f4-dc5d-754e-985f-00000000000${line}`
}

function anchorOf(storage: (typeof STORAGES)[number]): string {
  return `01a209f4-dc5d-754e-985f-10000000000${STORAGES.indexOf(storage)}`
}

/** Creates anchors and transfers one after the other until all exist, or changes their rates. */
function build(run: Run): void {
  const anchors = STORAGES.map((storage, x) => (node: MeshNode) => {
    const position = { x, y: 64, z: 0 }
    const anchor = { id: anchorOf(storage), storage, world: 'overworld', position }
    return node.anchors.create(anchor, { timeoutMs: TIMEOUT_MS })
  })
  const lines = LINES.map(({ from, to, items }, line) => async (node: MeshNode) => {
    const id = idOf(line)
    // An earlier round may still be under way: all rounds set the rate that is wanted now.
    const rate = run.transfers.rates.get(id)!
    if ((await node.transfers.get(id)) !== undefined)
      return node.transfers.update(id, { rate }, { timeoutMs: TIMEOUT_MS })
    const transfer = { id, from: anchorOf(from), to: anchorOf(to), items, rate }
    return node.transfers.create(transfer, { timeoutMs: TIMEOUT_MS })
  })
  inTurn(run, [...anchors, ...lines])
}

function operate(run: Run, draw: SeededRandom): void {
  const server = draw.pick(run.cluster.servers)
  run.cluster.within(server, (node) => {
    const storage = draw.pick(['mine', 'mine', 'mine', 'depot', 'left'])
    const item = draw.chance(0.1) ? WASTE : draw.pick(ORE)
    const amount = BigInt(draw.integer(1, 64))
    if (draw.chance(HAUL_SHARE)) change(run, server, node, { storage, item, amount: amount * HAUL })
    else if (draw.chance(0.75)) change(run, server, node, { storage, item, amount })
    else change(run, server, node, { storage: draw.pick(STORAGES), item, amount: -amount })
  })
}

function change(
  run: Run,
  server: Server<MeshNode>,
  node: MeshNode,
  { storage, item, amount }: { storage: string; item: string; amount: bigint },
): void {
  const place = node.storage(storage)
  const name = `${amount} ${item} in ${storage}`
  let receipt: ReturnType<typeof place.deposit> | undefined
  try {
    receipt = amount > 0n ? place.deposit(item, amount) : place.tryWithdraw(item, -amount)
  } catch (error) {
    if (!hasCode(error, REFUSALS)) run.fail('O2', `${name}: ${textOf(error)}`, server.number)
    return
  }
  if (receipt === undefined) return
  const entry = run.transfers.record(item, amount)
  run.cluster.recorder?.mark({ kind: 'operation', server: server.number, atUs: run.nowUs, label: name })
  run.ask(server, `${name}: durable`, receipt.durable, (error) => {
    if (error === undefined) entry.durable = true
    else if (!hasCode(error, REFUSALS)) run.fail('O2', `${name}: ${textOf(error)}`, server.number)
  })
}

/** Undefined when no server runs a transfer of the ring. */
function whatMoves(run: Run): string | undefined {
  const ring = RING.map(idOf)
  for (const { name, node } of run.cluster.servers) {
    for (const { state, transferId } of node?.transfers.progress() ?? []) {
      if (ring.includes(transferId) && state !== 'disabled')
        return `${name} runs ${transferId.slice(-1)}: ${state}`
    }
  }
  return undefined
}

/** Undefined when no transfer that ends somewhere has anything left. */
function whatIsLeft(run: Run, leaves: Leaves): string | undefined {
  for (const { name, node } of run.cluster.servers) {
    if (node === undefined) continue
    for (const [item, storages] of Object.entries(leaves)) {
      for (const storage of storages) {
        const left = node.storage(storage).visible(item)
        if (left === 0n) continue
        const runs = run.cluster.servers.flatMap((server) =>
          (server.node?.transfers.progress() ?? []).map(
            ({ state, transferId }) => `${server.name} runs ${transferId.slice(-1)}: ${state}`,
          ),
        )
        return `${name} shows ${left} ${item} in ${storage}; ${runs.join(', ')}`
      }
    }
  }
  return undefined
}
