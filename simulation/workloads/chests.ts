import { InsufficientRightsError } from '../../src/base/model/errors.js'
import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { Receipt } from '../../src/items/storage/receipt.js'
import type { Storage } from '../../src/items/storage/storage.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import type { LedgerEntry } from '../run/ledger.js'
import { type Run, textOf } from '../run/run.js'
import { asMachine } from '../run/with-rationing.js'
import { comeAbout, inTurn } from './come-about.js'
import { hasCode } from './counters.js'
import { scatter, type Workload } from './workload.js'

const CHEST = { storage: 'vault', world: undefined }
/** The item that every server polls for once the mesh has healed. */
const FUEL = 'sim:fuel'
/** An item that is deposited again and again once the mesh has healed, for `take` and `drain` to get. */
const ORE = 'sim:ore'
const TICK_MS = 50
const POLLS = 10
const FED_WITHIN_MS = 20_000
/** How often the healed mesh is restocked and emptied, and the time that one such round may take. */
const EMPTYINGS = 4
const EMPTIED_WITHIN_MS = 15_000
/** The time after which a deposit has reached every server of a healed mesh. */
const QUIET_AFTER_MS = 2_000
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
  finishMs: EMPTYINGS * EMPTIED_WITHIN_MS + FED_WITHIN_MS + 5_000,
  begin(run) {
    const random = run.cluster.kernel.random.fork('workload-chests')
    const { operationsPerSecond, safetyMs } = run.options
    const limits = () => ({
      items: random.pick([0, 30, 30, 100]),
      kinds: random.pick([1, 2, 40]),
      perKind: random.pick([12, 1_000]),
    })
    const [first, second] = [limits(), limits()]
    const changeAtUs = run.nowUs + (safetyMs / 2) * 1_000
    const change = () => inTurn(run, [(node) => node.storages.update(CHEST.storage, { capacity: second })])
    // The change waits until the creation is confirmed: repeated after the change, a creation conflicts for ever.
    inTurn(run, [(node) => node.storages.create({ id: CHEST.storage, capacity: first })], () =>
      run.cluster.after(Math.max(0, changeAtUs - run.nowUs) / 1_000, change),
    )
    scatter(run, random, operationsPerSecond, operate)
    run.plannedEvents += 1
  },
  finish(run) {
    const random = run.cluster.kernel.random.fork('healed-chests')
    const stopMachines = startStuckMachines(run, random)
    const next = (round: number) =>
      round < EMPTYINGS
        ? restockAndEmpty(run, random, round % 2 === 0 ? 'take' : 'drain', () => next(round + 1))
        : feedAllServers(run, stopMachines)
    next(0)
  },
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
    const before = chest.visible(item)
    using transaction = chest.transaction()
    const inserted = isTransaction ? transaction.insert(item, most) : undefined
    const receipt = isTransaction ? transaction.commit() : chest.insert(item, most)
    const amount = inserted ?? receipt.amount
    acknowledged(run, record(run, 'deposit', call, amount), receipt)

    const { items, kinds, perKind } = node.storages.peek(CHEST.storage)?.capacity ?? {}
    const content = [...chest.visibleItems()]
    const total = content.reduce((sum, { quantity }) => sum + quantity, 0n)
    const held = chest.visible(item)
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
    const options = { timeoutMs, ...(most % 2n === 0n && asMachine(run, `taker-${most}`)) }
    const answered = chest.take(item, most, options).then((withdrawal) => {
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
    const withdrawal = chest.tryWithdraw(call.item, call.most, asMachine(run, 'feeder'))
    if (!withdrawal) return
    acknowledged(run, record(run, 'withdraw', call, call.most), withdrawal)
    onTaken()
  })
}

/**
 * Starts machines that poll in every tick and never move an item: a hopper whose container is full, one that waits for
 * more than there is, and a recipe that lacks an ingredient. Returns the function that stops them.
 */
function startStuckMachines(run: Run, random: SeededRandom): () => void {
  const machines: readonly ((chest: Storage, item: string) => unknown)[] = [
    (chest, item) => chest.transaction(asMachine(run, 'full')).extract(item, 64),
    (chest, item) => chest.tryWithdraw(item, 1_000_000, asMachine(run, 'greedy')),
    (chest, item) => {
      try {
        chest.batch([item, 'sim:missing'].map((each) => ({ item: each, withdraw: 1 })))
      } catch (error) {
        if (!(error instanceof InsufficientRightsError)) throw error
      }
    },
  ]
  let isStopped = false
  for (const server of run.cluster.servers) {
    const here = machines.filter(() => random.chance(0.6))
    const poll = () => {
      if (isStopped || run.over) return
      atChest(run, server, (chest) => {
        for (const machine of here) for (const item of [ORE, FUEL]) machine(chest, item)
      })
      run.cluster.after(TICK_MS, poll)
    }
    poll()
  }
  return () => {
    isStopped = true
  }
}

/**
 * Spreads the rights to some ore over the servers and their reserves. Once nothing but the stuck machines is active,
 * one server must get everything that it sees (W20).
 */
function restockAndEmpty(run: Run, random: SeededRandom, how: 'take' | 'drain', done: () => void): void {
  const { servers } = run.cluster
  for (const server of servers) {
    const call = { server, item: ORE, most: BigInt(random.integer(2, MOST_PER_CALL)) }
    deposit(run, call)
    if (random.chance(0.5)) tryOnce(run, { ...call, most: 1n })
  }
  const server = random.pick(servers)
  const emptied = new Promise<void>((resolve, reject) => {
    run.cluster.after(QUIET_AFTER_MS + random.integer(0, QUIET_AFTER_MS), () =>
      atChest(run, server, (chest) => empty(run, server, chest, how).then(resolve, reject)),
    )
  })
  run.ask(server, `${how} everything`, emptied, (error) => {
    if (error === undefined) done()
    else run.fail('W20', `${how} failed in a healed mesh: ${textOf(error)}`, server.number)
  })
}

async function empty(
  run: Run,
  server: Server<MeshNode>,
  chest: Storage,
  how: 'take' | 'drain',
): Promise<void> {
  const items = (how === 'take' ? [ORE] : [ORE, ...run.items]).filter((item) => chest.visible(item) > 0n)
  const calls = items.map((item) => ({ server, item, most: chest.visible(item) }))
  // Rights that a former incarnation has stranded are visible, but can be had only after a fold.
  const attainable = items.map((item) => chest.attainable(item))
  const unanswered = calls.map((call) => record(run, 'withdraw', call, call.most))
  const receipt = how === 'take' ? await chest.take(ORE, calls[0]!.most) : (await chest.drain()).receipt
  for (const [index, call] of calls.entries()) {
    const taken = call.most - chest.visible(call.item)
    unanswered[index]!.void = true
    acknowledged(run, record(run, 'withdraw', call, taken), receipt)
    run.checked('W20')
    if (taken < attainable[index]!)
      run.fail('W20', `${how} got ${taken} of ${attainable[index]} ${call.item}`, server.number)
  }
}

function deposit(run: Run, call: Call): void {
  atChest(run, call.server, (chest) =>
    acknowledged(run, record(run, 'deposit', call, call.most), chest.deposit(call.item, call.most)),
  )
}

/** One server has all the fuel, and every server polls for it. Each gets its share despite the stuck machines (W18). */
function feedAllServers(run: Run, done: () => void): void {
  const { servers } = run.cluster
  const [producer] = servers
  deposit(run, { server: producer!, item: FUEL, most: BigInt(2 * servers.length) })
  const hungry = new Set(servers)
  const poll = (server: Server<MeshNode>) => {
    if (!hungry.has(server) || run.over) return
    tryOnce(run, { server, item: FUEL, most: 2n }, () => {
      hungry.delete(server)
      if (hungry.size === 0) done()
    })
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
