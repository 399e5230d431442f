import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import { inTransit } from '../run/in-transit.js'
import type { Place } from '../run/options.js'
import { type Run, textOf } from '../run/run.js'
import { comeAbout, inTurn, TIMEOUT_MS } from './come-about.js'
import { hasCode } from './counters.js'
import { scatter, type Workload } from './workload.js'
import { moveWorld, repeat } from './worlds.js'

const ORE = ['sim:iron_ore', 'sim:gold_ore', 'sim:coal_ore']
const MINE: Place = { storage: 'mine', world: 'overworld' }
const CHEST: Place = { storage: 'chest', world: 'nether' }
const VAULT: Place = { storage: 'vault', world: undefined }
/** Has the name of another storage. */
const HOARD: Place = { storage: 'chest', world: 'overworld' }
/** Has space for a few items only, so most of what is sent there waits in transit. */
const BOX: Place = { storage: 'box', world: 'nether' }
const WORLDS = ['overworld', 'nether']
const PLACES = [MINE, CHEST, VAULT, HOARD, BOX]
const LINES = [
  { from: MINE, to: CHEST, items: ['sim:*_ore'] },
  { from: CHEST, to: VAULT, items: ['sim:iron_ore', 'sim:gold_ore'] },
  { from: VAULT, to: HOARD, items: ['sim:gold_ore'] },
]
/** By item: storages that end up without it. */
const LEAVES: Readonly<Record<string, readonly Place[]>> = {
  'sim:iron_ore': [MINE, CHEST],
  'sim:gold_ore': [MINE, CHEST, VAULT],
  'sim:coal_ore': [MINE],
}
const SLAG = ['sim:slag', 'sim:ash', 'sim:soot', 'sim:dross']
/** The transfer from the mine to the box, which players create and delete all the time. */
const BLOCKED = {
  id: idOf(LINES.length),
  from: anchorOf(MINE),
  to: anchorOf(BOX),
  items: SLAG,
  rate: 20,
  leaveInStorage: 5,
}
const TOGGLE_EVERY_MS = 1_000
const OPERATIONS_PER_SECOND = 10
const MOVE_EVERY_MS = 2_500
const ADD_AGAIN_MS = 500
const FINAL_RATE = 100_000
/** As in the workload `transfers`; items may need a second server, and rights to them on the way to each. */
const DRAINED_WITHIN_MS = 120_000
/** Errors with which a node refuses an operation: it has not happened. */
const REFUSALS = new Set([
  'NOT_RUNNING',
  'NOT_LOADED',
  'DISK_FULL',
  'JOURNAL_FAILED',
  'OVERLOADED',
  'WORLD_NOT_HOSTED',
])

/** Transfers move items between worlds, while servers take in worlds and drop them. */
export const crossings: Workload = {
  name: 'crossings',
  finishMs: DRAINED_WITHIN_MS + 5_000,
  begin(run) {
    const random = run.cluster.kernel.random.fork('workload-crossings')
    run.transfers.places.push(...PLACES)
    for (const [line] of LINES.entries())
      run.transfers.rates.set(idOf(line), random.fork(`rate ${line}`).pick([500, 10_000]))
    run.transfers.rates.set(BLOCKED.id, BLOCKED.rate)
    watchBlocked(run)
    build(run)
    repeat(run, random.fork('toggles'), TOGGLE_EVERY_MS, toggleBlocked)
    // Where worlds move often, some server soon hosts both, and nothing is handed over any more.
    repeat(run, random.fork('moves'), MOVE_EVERY_MS * random.fork('pace').pick([1, 6]), ({ worlds }, draw) =>
      moveWorld(worlds, draw.pick(WORLDS), draw),
    )
    scatter(run, random, OPERATIONS_PER_SECOND, operate)
  },
  /**
   * All items that a transfer must move arrive, and those of the deleted one return. Every server hosts both worlds for that: one that has dropped a world may have rights
   * there (docs/guide/worlds.md).
   */
  finish(run) {
    for (const [line] of LINES.entries()) run.transfers.rates.set(idOf(line), FINAL_RATE)
    let isBuilt = false
    build(run, () => {
      inTurn(run, [removeBlocked], () => (isBuilt = true))
    })
    for (const server of run.cluster.servers) for (const world of WORLDS) host(run, server, world)
    comeAbout(run, 'T3', 'not moved', DRAINED_WITHIN_MS, () => {
      const lacking = run.cluster.servers.find(({ number }) =>
        PLACES.some((place) => !run.hosts(number, place)),
      )
      if (lacking) return `${lacking.name} does not host both worlds yet`
      return isBuilt ? whatIsLeft(run) : 'the transfers do not have their last rate yet'
    })
  },
}

/** Asks until the server hosts the world. */
function host(run: Run, server: Server<MeshNode>, world: string): void {
  run.cluster.within(server, (node) => {
    if (node.worlds.list().includes(world)) return
    run.ask(server, `last add of ${world}`, node.worlds.add(world), (error) => {
      if (error !== undefined) run.cluster.after(ADD_AGAIN_MS, () => host(run, server, world))
    })
  })
}

function idOf(line: number): string {
  return `01a209f4-dc5d-754e-985f-20000000000${line}`
}

function anchorOf(place: Place): string {
  return `01a209f4-dc5d-754e-985f-30000000000${PLACES.indexOf(place)}`
}

/** Creates anchors and transfers one after the other until all exist, or changes their rates. */
function build(run: Run, done?: () => void): void {
  const anchors = PLACES.map((place, x) => (node: MeshNode) => {
    const { storage, world = 'overworld' } = place
    const anchor = { id: anchorOf(place), storage, world, ownWorld: place.world !== undefined }
    return node.anchors.create({ ...anchor, position: { x, y: 64, z: 0 } }, { timeoutMs: TIMEOUT_MS })
  })
  const lines = LINES.map(({ from, to, items }, line) => async (node: MeshNode) => {
    const id = idOf(line)
    const rate = run.transfers.rates.get(id)!
    if ((await node.transfers.get(id)) !== undefined)
      return node.transfers.update(id, { rate }, { timeoutMs: TIMEOUT_MS })
    const transfer = { id, from: anchorOf(from), to: anchorOf(to), items, rate }
    return node.transfers.create(transfer, { timeoutMs: TIMEOUT_MS })
  })
  const box = (node: MeshNode) =>
    node.storages.create(
      { id: BOX.storage, world: BOX.world!, capacity: { items: 3 } },
      { timeoutMs: TIMEOUT_MS },
    )
  inTurn(run, [box, ...anchors, ...lines], done)
}

async function toggleBlocked({ transfers }: MeshNode, draw: SeededRandom): Promise<void> {
  const options = { timeoutMs: TIMEOUT_MS }
  if (!(await transfers.get(BLOCKED.id))) await transfers.create(BLOCKED, options)
  else if (draw.chance(0.25)) await transfers.delete(BLOCKED.id, options)
}

async function removeBlocked({ transfers }: MeshNode): Promise<void> {
  const options = { timeoutMs: TIMEOUT_MS }
  if (await transfers.get(BLOCKED.id, { ...options, linearizable: true }))
    await transfers.delete(BLOCKED.id, options)
}

/** After each move, its server sees the stock in the source (T6), and no more in transit than the bound (T5). */
function watchBlocked(run: Run): void {
  run.probes.on('itemsMoved', ({ half, item, transferId }, server) => {
    const { name, node } = run.cluster.servers[server]!
    if (transferId !== BLOCKED.id || node === undefined) return
    run.checked('T6')
    const left = run.storage(node, MINE).visible(item)
    if (left < BLOCKED.leaveInStorage) run.fail('T6', `${name} has left ${left} ${item} in the mine`, server)
    if (half !== 'taken') return
    run.checked('T5')
    const sent = [...inTransit(node, BLOCKED.id).values()].reduce((sum, amount) => sum + amount, 0n)
    if (sent > 2 * BLOCKED.rate)
      run.fail('T5', `${name} has ${sent} items of one transfer in transit`, server)
  })
}

function operate(run: Run, draw: SeededRandom): void {
  const server: Server<MeshNode> = draw.pick(run.cluster.servers)
  run.cluster.within(server, (node) => {
    const place = draw.pick([MINE, MINE, MINE, ...PLACES])
    if (!run.hosts(server.number, place)) return
    const item = draw.pick(place === MINE && draw.chance(0.4) ? SLAG : ORE)
    const amount = BigInt(draw.integer(1, 64))
    const isDeposit = draw.chance(0.75)
    const name = `${isDeposit ? '+' : '-'}${amount} ${item} in ${place.storage} (${place.world})`
    let receipt: ReturnType<ReturnType<typeof node.storage>['deposit']> | undefined
    try {
      const storage = run.storage(node, place)
      receipt = isDeposit ? storage.deposit(item, amount) : storage.tryWithdraw(item, amount)
    } catch (error) {
      if (!hasCode(error, REFUSALS)) run.fail('O2', `${name}: ${textOf(error)}`, server.number)
      return
    }
    if (receipt === undefined) return
    const entry = run.transfers.record(item, isDeposit ? amount : -amount)
    run.ask(server, `${name}: durable`, receipt.durable, (error) => {
      if (error === undefined) entry.durable = true
      else if (!hasCode(error, REFUSALS)) run.fail('O2', `${name}: ${textOf(error)}`, server.number)
    })
  })
}

/** Undefined when everything has arrived. */
function whatIsLeft(run: Run): string | undefined {
  const runs = run.cluster.servers.flatMap(({ name, node }) =>
    (node?.transfers.progress() ?? []).map(
      ({ state, transferId }) => `${name} runs ${transferId.slice(-1)}: ${state}`,
    ),
  )
  for (const { name, node, number } of run.cluster.servers) {
    if (node === undefined) continue
    for (const [item, amount] of inTransit(node))
      if (amount > 0n) return `${amount} ${item} in transit on ${name}`
    for (const [item, places] of Object.entries(LEAVES)) {
      for (const place of places) {
        const left = run.hosts(number, place) ? run.storage(node, place).visible(item) : 0n
        const where = `${place.storage} (${place.world})`
        if (left > 0n) return `${name} shows ${left} ${item} in ${where}; ${runs.join(', ')}`
      }
    }
  }
  return undefined
}
