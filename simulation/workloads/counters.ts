import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { Receipt } from '../../src/items/storage/receipt.js'
import { Withdrawal } from '../../src/items/withdrawals/withdrawal.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import type { LedgerEntry } from '../run/ledger.js'
import type { Place } from '../run/options.js'
import { type Run, textOf } from '../run/run.js'
import { scatter, type Workload } from './workload.js'

/** Errors with which a node refuses an operation: it has not happened. */
const REFUSALS = new Set([
  'INSUFFICIENT_QUANTITY',
  'NOT_RUNNING',
  'NOT_LOADED',
  'DISK_FULL',
  'JOURNAL_FAILED',
  'OVERLOADED',
  // Only the key of a large item was given, and this server has never seen the item.
  'DEFINITION_MISSING',
  // It is about to drop the world.
  'WORLD_NOT_HOSTED',
  'SERVER_RETIRED',
])
/** Errors that may come instead of an acknowledgement: the operation still counts. */
const UNKNOWNS = new Set([
  'NOT_RUNNING',
  'NOT_LOADED',
  'DISK_FULL',
  'JOURNAL_FAILED',
  'OVERLOADED',
  'LEVEL_NOT_REACHED',
])
/** All items that batches touch. */
const BATCH_KINDS = 1_000
const QUORUM_SHARE = 0.15
const HUGE_SHARE = 0.02
const HUGE = 2n ** 70n

/** Deposits and withdrawals from every server, on few or many items. `flood` is the same with more batches. */
export const counters: Workload = {
  name: 'counters',
  begin(run) {
    const random = run.cluster.kernel.random.fork('workload-counters')
    scatter(run, random, run.options.operationsPerSecond, operate)
  },
}

function operate(run: Run, draw: SeededRandom): void {
  const server = draw.pick(run.cluster.servers)
  run.cluster.within(server, (node) => {
    const place = draw.pick(run.places)
    if (!run.hosts(server.number, place)) return
    if (draw.chance(run.options.batchShare)) {
      for (
        let kind = draw.integer(0, BATCH_KINDS - 1), done = 0;
        done < run.options.batchItems;
        done++, kind++
      ) {
        const item = `sim:batch_${kind % BATCH_KINDS}`
        perform(run, server, node, { kind: 'deposit', ...place, item, amount: 1n }, draw)
      }
      return
    }
    const deposits = draw.chance(run.options.depositShare)
    const amount = draw.chance(HUGE_SHARE) ? HUGE : BigInt(draw.integer(1, 64))
    const item = draw.pick(run.items)
    perform(run, server, node, { kind: deposits ? 'deposit' : 'withdraw', ...place, item, amount }, draw)
  })
}

/** One deposit, which is recorded and checked as those of the workload are. */
export function deposit(
  run: Run,
  server: Server<MeshNode>,
  what: { readonly place: Place; readonly item: string; readonly amount: bigint },
  draw: SeededRandom,
): void {
  const { place, ...rest } = what
  run.cluster.within(server, (node) =>
    perform(run, server, node, { kind: 'deposit', ...place, ...rest }, draw),
  )
}

/** `given`: how the caller names the item, if not by its key. */
export function perform(
  run: Run,
  server: Server<MeshNode>,
  node: MeshNode,
  {
    given,
    ...what
  }: Pick<LedgerEntry, 'kind' | 'storage' | 'item' | 'amount'> & {
    readonly world: string | undefined
    readonly given?: string
  },
  draw: SeededRandom,
): void {
  const storage = run.storage(node, what)
  const { kind, item, amount } = what
  const named = given ?? item
  const before = storage.visible(named)
  let receipt: ReturnType<typeof storage.deposit>
  try {
    // An attribution changes how the cell names its maker, which matters where a copy changes its incarnation.
    const options = run.copy !== undefined && BigInt(amount) % 2n === 0n ? { by: 'player' } : undefined
    receipt =
      kind === 'deposit'
        ? storage.deposit(named, amount)
        : storage.withdrawNow(named, amount, { ...options, mode: 'optimistic' })
  } catch (error) {
    if (!hasCode(error, REFUSALS)) run.fail('O2', `${kind} refused: ${textOf(error)}`, server.number)
    return
  }
  const after = storage.visible(named)
  const visible =
    kind === 'deposit'
      ? after - before <= amount && after >= before
      : before - after === amount || (isBacked(receipt) && after === 0n)
  run.checked('R1')
  if (!visible) run.fail('R1', `${kind} of ${amount} turned ${before} into ${after}`, server.number)

  const entry = run.ledger.record({ ...what, server: server.number, atUs: run.nowUs })
  const name = `${kind} ${amount} ${item} in ${what.storage}`
  if (receipt instanceof Withdrawal) run.withdrawals.made(entry, receipt)
  run.cluster.recorder?.mark({ kind: 'operation', server: server.number, atUs: run.nowUs, label: name })
  run.ask(server, `${name}: durable`, receipt.durable, (error) => {
    if (error === undefined) entry.durableUs = run.nowUs
    else if (!hasCode(error, UNKNOWNS)) run.fail('O2', `${name}: ${textOf(error)}`, server.number)
  })
  if (!draw.chance(QUORUM_SHARE)) return
  run.ask(server, `${name}: QUORUM`, receipt.reached('QUORUM', { timeoutMs: 3_000 }), (error) => {
    if (error === undefined) {
      // Only servers that host a world hold its writes.
      const holders = node.members
        .list()
        .filter(
          ({ loading, worlds }) => !loading && (what.world === undefined || worlds.includes(what.world)),
        ).length
      const servers = Math.floor(holders / 2) + 1
      entry.quorum = { atUs: run.nowUs, servers }
      entry.durableUs ??= run.nowUs
    } else if (!hasCode(error, UNKNOWNS)) run.fail('O2', `${name}: ${textOf(error)}`, server.number)
  })
}

/** Rights may cover more than is visible while a deposit or grant of another server is still on its way. */
function isBacked(receipt: Receipt): boolean {
  return receipt instanceof Withdrawal && receipt.kind === 'backed'
}

export function hasCode(error: unknown, codes: ReadonlySet<string>): boolean {
  return codes.has(String((error as { code?: unknown } | undefined)?.code))
}

export const flood: Workload = { ...counters, name: 'flood' }
