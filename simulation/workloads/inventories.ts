import { canonicalItemKey } from '../../src/base/model/items/item-key.js'
import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { BatchWrite } from '../../src/items/storage/batch.js'
import type { Storage } from '../../src/items/storage/storage.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { MAX_BATCH_CHANGES } from '../../src/state/model/limits.js'
import type { Server } from '../cluster/server.js'
import type { Place } from '../run/options.js'
import { type Run, textOf } from '../run/run.js'
import { hasCode } from './counters.js'
import type { Workload } from './workload.js'

/** Share of the runs in which players carry whole inventories. */
const SHARE = 0.3
/** Share of those in which the names of the items are so long that a batch travels in parts. */
const LONG_NAMES_SHARE = 0.4
const MOVES = 5
/** Nothing has happened. */
const REFUSALS = new Set(['INSUFFICIENT_RIGHTS', 'NOT_RUNNING', 'DISK_FULL', 'JOURNAL_FAILED', 'OVERLOADED'])

/**
 * A player puts a whole inventory into one storage, and carries it to and fro: batches of up to `MAX_BATCH_CHANGES`. Nobody
 * else touches these items, so a batch that is not whole shows in their sum (W14).
 */
export const inventories: Workload = {
  name: 'inventories',
  begin(run) {
    const random = run.cluster.kernel.random.fork('workload-inventories')
    const places = run.places.filter(({ world }) => world === undefined)
    // The checker of the ledger knows operations on one item only.
    const servers = run.cluster.servers.filter(({ number }) => !run.options.ledgers[number])
    if (!random.chance(SHARE) || places.length < 2 || servers.length === 0) return
    const server = random.pick(servers)
    // Each item is taken out of one storage and put into another one.
    const kinds = random.chance(0.5) ? MAX_BATCH_CHANGES / 2 : random.integer(2, MAX_BATCH_CHANGES / 2)
    const filler = random.chance(LONG_NAMES_SHARE) ? '世'.repeat(1_000) : ''
    const items = Array.from({ length: kinds }, (_, kind) =>
      canonicalItemKey(`sim:${JSON.stringify(`carried ${kind}${filler}`)}`),
    )
    const atMs = Array.from({ length: MOVES }, () => random.uniform() * run.options.safetyMs)
    for (const [move, ms] of atMs.sort((left, right) => left - right).entries())
      run.cluster.after(ms, () => carry(run, server, { items, places, move, draw: random.fork(move) }))
    run.plannedEvents += MOVES
  },
}

type Carry = BatchWrite & { readonly item: string }

interface Carried {
  readonly items: readonly string[]
  readonly places: readonly Place[]
  readonly move: number
  readonly draw: SeededRandom
}

function carry(run: Run, server: Server<MeshNode>, { items, places, move, draw }: Carried): void {
  run.cluster.within(server, (node) => {
    const from = places[move % 2]!
    const to = places[(move + 1) % 2]!
    const storage = run.storage(node, from)
    const carried = move === 0 ? [] : items.flatMap((item) => takeAll(storage, item, to))
    const writes: readonly Carry[] =
      carried.length > 0 ? carried : items.map((item) => ({ item, deposit: draw.integer(1, 64) }))
    const name = `batch of ${writes.length} changes on ${server.name}`
    let durable: Promise<void>
    try {
      durable = storage.batch(writes).durable
    } catch (error) {
      if (!hasCode(error, REFUSALS)) run.fail('O2', `${name} refused: ${textOf(error)}`, server.number)
      return
    }
    const isMove = carried.length > 0
    const entries = writes.map(({ item, deposit, withdraw, storage: other }) =>
      run.ledger.record({
        kind: deposit === undefined ? 'withdraw' : 'deposit',
        storage: other ?? from.storage,
        item,
        amount: BigInt((deposit ?? withdraw)!),
        server: server.number,
        atUs: run.nowUs,
        isMove,
      }),
    )
    if (writes.length === MAX_BATCH_CHANGES) run.coverage.count('branch', 'inventoryMoved')
    run.cluster.recorder?.mark({ kind: 'operation', server: server.number, atUs: run.nowUs, label: name })
    run.ask(server, `${name}: durable`, durable, (error) => {
      if (error === undefined) for (const entry of entries) entry.durableUs = run.nowUs
      else if (!hasCode(error, REFUSALS)) run.fail('O2', `${name}: ${textOf(error)}`, server.number)
    })
  })
}

function takeAll(storage: Storage, item: string, to: Place): Carry[] {
  const amount = storage.visible(item)
  if (amount === 0n) return []
  return [
    { item, withdraw: amount },
    { item, deposit: amount, storage: to.storage },
  ]
}
