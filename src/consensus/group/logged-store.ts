import type { WireTuple } from '../../base/codec/wire-value.js'
import type { Environment } from '../../base/ports/environment.js'
import type { KeyValue } from '../kv/key-value-store.js'
import type { Result } from '../kv/results.js'
import type { StateMachine } from '../kv/state-machine.js'
import { WAITER_PREFIX } from './lock-keys.js'
import { StrongClient, unexpected } from './strong-client.js'
import type {
  ListPart,
  StrongChange,
  StrongKeys,
  StrongOptions,
  StrongTransaction,
  TransactionResult,
} from './strong-keys.js'
import { WatchHub } from './watch-hub.js'

/**
 * The strong keys, built on an ordered log. Commands are appended to the log, and reads come from the locally applied
 * state. A subclass drives the log, which is either the mesh's Raft log or a log in a backend.
 */
export abstract class LoggedStore implements StrongKeys {
  /** Watches that survive a change of home. This store notifies them while it is the home. */
  follower: WatchHub | undefined
  protected readonly client: StrongClient
  private readonly hub: WatchHub

  constructor(environment: Pick<Environment, 'clock' | 'random' | 'scheduler'>, serverId: string) {
    this.client = new StrongClient(environment, serverId)
    this.hub = new WatchHub(() => this.machine)
  }

  abstract get replica(): string

  /** The state as applied here. */
  abstract get machine(): StateMachine

  get revision(): number {
    return this.machine.revision
  }

  get(key: string): KeyValue | undefined {
    return this.machine.get(key)
  }

  list(prefix: string, part?: ListPart): KeyValue[] {
    return listKeys(this.machine, prefix, part)
  }

  barrier(options?: StrongOptions): Promise<void> {
    return this.client.barrier(options)
  }

  async transact(transaction: StrongTransaction, options?: StrongOptions): Promise<TransactionResult> {
    const { comparisons = [], success, failure = [] } = transaction
    const result = await this.client.run({ kind: 'transact', comparisons, success, failure }, options)
    if (result.status !== 'done') throw unexpected(result)
    return result
  }

  async grantLease(ttlMs: number, options?: StrongOptions): Promise<number> {
    const result = await this.client.run({ kind: 'grant-lease', ttlMs }, options)
    if (result.status !== 'lease') throw unexpected(result)
    return result.lease
  }

  async renewLease(lease: number, options?: StrongOptions): Promise<boolean> {
    const result = await this.client.run({ kind: 'keep-alive', lease }, options)
    return result.status === 'lease'
  }

  async revokeLease(lease: number, options?: StrongOptions): Promise<void> {
    await this.client.run({ kind: 'revoke-lease', lease }, options)
  }

  /** Makes all later revisions, and therefore fencing tokens, greater than `revision`. */
  async raiseRevision(revision: number, options?: StrongOptions): Promise<void> {
    await this.client.run({ kind: 'raise-revision', revision }, options)
  }

  /** Whether a command or a read is under way here, or a caller is queued for a lock. */
  protected get isWaiting(): boolean {
    return this.client.isBusy || [this.hub, this.follower].some((hub) => hub?.watchesWithin(WAITER_PREFIX))
  }

  watch(prefix: string, listener: (change: StrongChange) => void): () => void {
    return this.hub.watch(prefix, listener)
  }

  /**
   * Called for every applied command, whoever proposed it. `request` is undefined if the command could not be
   * decoded.
   */
  applied(request: WireTuple | undefined, result: Result): void {
    this.client.applied(request, result)
  }

  /** Called when all entries up to `appliedIndex` have been applied and are visible to local reads. */
  progressed(appliedIndex: number): void {
    this.client.progressed(appliedIndex)
    this.hub.progressed()
    this.follower?.progressed()
  }

  /** The state machine has been replaced by a snapshot. */
  restored(): void {
    this.client.restored((id) => this.machine.sessionName(id))
    this.resetWatches()
  }

  protected resetWatches(): void {
    this.hub.restored()
    this.follower?.restored()
  }
}

export function listKeys(machine: StateMachine, prefix: string, part: ListPart = {}): KeyValue[] {
  return machine.list({ prefix, limit: Number.POSITIVE_INFINITY, ...part })
}
