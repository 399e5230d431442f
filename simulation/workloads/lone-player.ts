import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { Receipt } from '../../src/items/storage/receipt.js'
import type { Storage } from '../../src/items/storage/storage.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import type { LedgerEntry } from '../run/ledger.js'
import { type Run, textOf } from '../run/run.js'
import { hasCode } from './counters.js'

const VAULT = { storage: 'vault', world: undefined }
/** Nobody else moves this item, so the player knows exactly how many the server may give. */
const GEM = 'sim:lone_gem'
const SCOPE = { player: 'lone' }
const MOVE_EVERY_MS = 150
const REFUSALS = new Set(['NOT_RUNNING', 'DISK_FULL', 'JOURNAL_FAILED', 'OVERLOADED'])

/**
 * A player on a restarted server that reaches no peer. The server must give back what was deposited in the same
 * process (W22), and nothing that is older or that an undo has returned (W7).
 */
export class LonePlayer {
  /** The process in which the player has made the last move. */
  private node: MeshNode | undefined
  /** The net of the player's deposits in that process. */
  private fresh = 0n
  private isUndoing = false
  private isStopped = false

  constructor(
    private readonly run: Run,
    private readonly server: Server<MeshNode>,
    private readonly draw: SeededRandom,
  ) {}

  play(): void {
    const { run, server } = this
    if (this.isStopped || run.over) return
    run.cluster.within(server, (node) => {
      if (node !== this.node) {
        this.node = node
        this.fresh = 0n
        this.isUndoing = false
      }
      try {
        if (node.status().numberingHeld && !this.isUndoing) this.move(node, run.storage(node, VAULT))
      } catch (error) {
        this.refused(error)
      }
    })
    run.cluster.after(MOVE_EVERY_MS, () => this.play())
  }

  stop(): void {
    this.isStopped = true
  }

  private move(node: MeshNode, vault: Storage): void {
    const amount = BigInt(this.draw.integer(1, 16))
    const exchange = [
      { item: GEM, deposit: amount + 3n },
      { item: GEM, withdraw: 3n },
    ]
    this.draw.pick([
      () => this.deposited(amount, vault.deposit(GEM, amount)),
      () => this.deposited(amount, vault.insert(GEM, amount)),
      () => this.deposited(amount, vault.batch(exchange)),
      () => this.take(vault, 2n * amount),
      () => this.extract(vault, amount),
      () => this.takeAndUndo(node, vault),
    ])()
  }

  private take(vault: Storage, most: bigint): void {
    const withdrawal = vault.takeHeld(GEM, most, {})
    this.took(withdrawal.amount, most, withdrawal)
  }

  private extract(vault: Storage, most: bigint): void {
    using transaction = vault.transaction()
    this.took(transaction.extract(GEM, most), most, transaction.commit())
  }

  private takeAndUndo(node: MeshNode, vault: Storage): void {
    // This player has no save, so a take that a crash has left stands.
    const { mark } = node.checkpoints.begin(SCOPE, { accept: true })
    const withdrawal = vault.takeHeld(GEM, 1, { scope: SCOPE })
    // A crash may come between the withdrawal and its undo.
    this.took(withdrawal.amount, 1n, withdrawal).isOptional = true
    this.isUndoing = true
    const undone = node.checkpoints.reconcile({ scope: SCOPE, mark }, 'undo', { timeoutMs: 0 })
    this.run.ask(this.server, 'undo of a lone take', undone, (error) => {
      if (node === this.node) this.isUndoing = false
      if (error !== undefined) this.refused(error)
    })
  }

  private deposited(amount: bigint, receipt: Receipt): void {
    this.fresh += amount
    this.record('deposit', amount, receipt)
  }

  private took(amount: bigint, most: bigint, receipt: Receipt): LedgerEntry {
    const { fresh, run, server } = this
    const what = `a lone server gave ${amount} of ${most} ${GEM}, having received ${fresh} since it started`
    run.checked('W7')
    run.checked('W22')
    if (amount > fresh) run.fail('W7', what, server.number)
    if (amount < fresh && amount < most) run.fail('W22', what, server.number)
    this.fresh -= amount
    return this.record('withdraw', amount, receipt)
  }

  private record(kind: LedgerEntry['kind'], amount: bigint, receipt: Receipt): LedgerEntry {
    const { run, server } = this
    const { storage } = VAULT
    const entry = run.ledger.record({
      kind,
      storage,
      item: GEM,
      amount,
      server: server.number,
      atUs: run.nowUs,
    })
    run.ask(server, `${kind} ${GEM}: durable`, receipt.durable, (error) => {
      if (error === undefined) entry.durableUs = run.nowUs
    })
    return entry
  }

  private refused(error: unknown): void {
    if (!hasCode(error, REFUSALS)) this.run.fail('O2', `a lone move: ${textOf(error)}`, this.server.number)
  }
}
