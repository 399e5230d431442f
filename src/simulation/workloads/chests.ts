import type { SeededRandom } from '../../base/util/seeded-random.js'
import type { Receipt } from '../../items/storage/receipt.js'
import type { Storage } from '../../items/storage/storage.js'
import type { MeshNode } from '../../node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import type { LedgerEntry } from '../run/ledger.js'
import { type Run, textOf } from '../run/run.js'
import { comeAbout, inTurn } from './come-about.js'
import { hasCode } from './counters.js'
import type { Workload } from './workload.js'

const CHEST = { storage: 'vault', world: undefined }
/** The item that every server polls for once the mesh has healed. */
const FUEL = 'sim:fuel'
const TICK_MS = 50
const POLLS = 10
const FED_WITHIN_MS = 20_000
const MOST_PER_CALL = 16

/** The call certainly changed nothing. */
const REFUSALS = new Set(['NOT_RUNNING', 'DISK_FULL', 'JOURNAL_FAILED', 'OVERLOADED'])
const INDETERMINATE = new Set(['OUTCOME_UNKNOWN'])

interface Call {
  readonly server: Server<MeshNode>
  readonly item: string
  readonly most: bigint
}

/**
 * Players and machines at one storage whose capacity changes: `insert`, transactions, `take`, and polls for rights
 * that are elsewhere. The calls report how much they moved, and conservation (C1) holds them to it.
 */
export const chests: Workload = {
  name: 'chests',
  finishMs: FED_WITHIN_MS + 5_000,
  begin(run) {
    const random = run.cluster.kernel.random.fork('workload-chests')
    const { operationsPerSecond, safetyMs } = run.options
    const limits = () => ({
      items: random.pick([0, 30, 30, 100]),
      kinds: random.pick([1, 2, 40]),
      perKind: random.pick([12, 1_000]),
    })
    const [first, second] = [limits(), limits()]
    inTurn(run, [(node) => node.storages.create({ id: CHEST.storage, capacity: first })])
    run.cluster.after(safetyMs / 2, () =>
      inTurn(run, [(node) => node.storages.update(CHEST.storage, { capacity: second })]),
    )
    const count = Math.ceil((operationsPerSecond * safetyMs) / 1000)
    for (let number = 0; number < count; number++) {
      const draw = random.fork(number)
      run.cluster.after(draw.uniform() * safetyMs, () => operate(run, draw))
    }
    run.plannedEvents += count + 1
  },
  finish: feedAllServers,
}

function operate(run: Run, draw: SeededRandom): void {
  const server = draw.pick(run.cluster.servers)
  const call = { server, item: draw.pick(run.items), most: BigInt(draw.integer(1, MOST_PER_CALL)) }
  if (draw.chance(run.options.depositShare)) insert(run, call, draw.chance(0.3))
  else if (draw.chance(0.8)) take(run, call, draw.pick([0, 300, 3_000]))
  else for (let poll = 0; poll < POLLS; poll++) run.cluster.after(poll * TICK_MS, () => tryOnce(run, call))
}

/** Whatever a server inserts fits the capacity and the content that this server sees (C6). */
function insert(run: Run, call: Call, isTransaction: boolean): void {
  const { item, most, server } = call
  atChest(run, server, (chest, node) => {
    const before = chest.quantity(item)
    using transaction = chest.transaction()
    const inserted = isTransaction ? transaction.insert(item, most) : undefined
    const receipt = isTransaction ? transaction.commit() : chest.insert(item, most)
    const amount = inserted ?? receipt.amount
    acknowledged(run, record(run, 'deposit', call, amount), receipt)

    const { items, kinds, perKind } = node.storages.peek(CHEST.storage)?.capacity ?? {}
    const content = [...chest.items()]
    const total = content.reduce((sum, { quantity }) => sum + quantity, 0n)
    const held = chest.quantity(item)
    const exceeds = total > (items ?? total) || held > (perKind ?? held)
    const addsKind = before === 0n && content.length > (kinds ?? content.length)
    const isFull = total >= (items ?? total + 1n) || held >= (perKind ?? held + 1n)
    const hasNoSlot = held === 0n && content.length >= (kinds ?? content.length + 1)
    run.checked('C6')
    if (amount > 0n && (exceeds || addsKind))
      run.fail('C6', `${amount} ${item} were inserted, and the chest now holds ${total}`, server.number)
    if (amount < most && !isFull && !hasNoSlot)
      run.fail(
        'C6',
        `only ${amount} of ${most} ${item} were inserted, although there is space`,
        server.number,
      )
  })
}

function take(run: Run, call: Call, timeoutMs: number): void {
  const { item, most, server } = call
  atChest(run, server, (chest) => {
    // Until the call answers, it may have taken any amount up to `most`.
    const unanswered = record(run, 'withdraw', call, most)
    const answered = chest.take(item, most, { timeoutMs }).then((withdrawal) => {
      unanswered.void = true
      if (withdrawal.amount > most || withdrawal.kind !== 'backed')
        run.fail(
          'W18',
          `take of ${most} ${item} gave ${withdrawal.amount}, ${withdrawal.kind}`,
          server.number,
        )
      acknowledged(run, record(run, 'withdraw', call, withdrawal.amount), withdrawal)
    })
    run.ask(server, `take ${most} ${item}`, answered, (error) => {
      if (error === undefined || hasCode(error, INDETERMINATE)) return
      unanswered.void = true
      refused(run, server, error)
    })
  })
}

function tryOnce(run: Run, call: Call, onTaken: () => void = () => undefined): void {
  atChest(run, call.server, (chest) => {
    const withdrawal = chest.tryWithdraw(call.item, call.most)
    if (!withdrawal) return
    acknowledged(run, record(run, 'withdraw', call, call.most), withdrawal)
    onTaken()
  })
}

/** One server has all the fuel, and every server polls for it. In a healed mesh each of them gets its share (W18). */
function feedAllServers(run: Run): void {
  const { servers } = run.cluster
  const [producer] = servers
  const stock = { server: producer!, item: FUEL, most: BigInt(2 * servers.length) }
  atChest(run, stock.server, (chest) =>
    acknowledged(run, record(run, 'deposit', stock, stock.most), chest.deposit(FUEL, stock.most)),
  )
  const hungry = new Set(servers)
  const poll = (server: Server<MeshNode>) => {
    if (!hungry.has(server) || run.over) return
    tryOnce(run, { server, item: FUEL, most: 2n }, () => hungry.delete(server))
    run.cluster.after(TICK_MS, () => poll(server))
  }
  for (const server of servers) poll(server)
  run.checked('W18')
  comeAbout(run, 'W18', 'polls did not attract rights', FED_WITHIN_MS, () =>
    hungry.size === 0 ? undefined : `${[...hungry].map(({ name }) => name).join(', ')} got nothing`,
  )
}

function atChest(run: Run, server: Server<MeshNode>, use: (chest: Storage, node: MeshNode) => void): void {
  run.cluster.within(server, (node) => {
    try {
      use(run.storage(node, CHEST), node)
    } catch (error) {
      refused(run, server, error)
    }
  })
}

function record(run: Run, kind: LedgerEntry['kind'], { item, server }: Call, amount: bigint): LedgerEntry {
  return run.ledger.record({
    kind,
    storage: CHEST.storage,
    item,
    amount,
    server: server.number,
    atUs: run.nowUs,
  })
}

function acknowledged(run: Run, entry: LedgerEntry, receipt: Receipt): void {
  run.ask(
    run.cluster.servers[entry.server]!,
    `${entry.kind} ${entry.item}: durable`,
    receipt.durable,
    (error) => {
      if (error === undefined) entry.durableUs ??= run.nowUs
    },
  )
}

function refused(run: Run, server: Server<MeshNode>, error: unknown): void {
  if (!hasCode(error, REFUSALS)) run.fail('O2', `a call at the chest: ${textOf(error)}`, server.number)
}
