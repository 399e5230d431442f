import type {
  StrongChange,
  StrongKeys,
  StrongTransaction,
  TransactionResult,
} from '../../src/consensus/group/strong-keys.js'
import type { Operation } from '../../src/consensus/kv/commands.js'
import { STANDING_PREFIX } from '../../src/consensus/kv/group-keys.js'
import { type KeyValue, KeyValueStore } from '../../src/consensus/kv/key-value-store.js'
import { Leases } from '../../src/consensus/kv/leases.js'
import { execute, firstFailing } from '../../src/consensus/kv/transaction.js'
import { decodeStanding } from '../../src/mesh/membership/core/retirement.js'

const NO_LEASES = new Leases()

/** Stands in for Raft with one log. Each transaction that succeeds is an entry and a revision. */
export class StrongLog {
  readonly entries: (readonly Operation[])[] = []
  /** Maps the revision of each recovery to the one that it continues. There is at most one for each step. */
  private readonly recoveries = new Map<number, number>()
  private keys = new KeyValueStore()

  /** Gives up all that a copy at this revision lacks. Revisions keep growing, as they do with a new epoch. */
  fallBackTo(revision: number): void {
    this.recoveries.set(this.entries.push([]), revision)
    this.keys = this.keysAt(this.entries.length)
  }

  /** The latest recovery up to this revision, or 0. */
  recoveryBefore(revision: number): number {
    return [...this.recoveries.keys()].findLast((each) => each <= revision) ?? 0
  }

  keysAt(revision: number): KeyValueStore {
    const recovery = this.recoveryBefore(revision)
    const keys = recovery === 0 ? new KeyValueStore() : this.keysAt(this.recoveries.get(recovery)!)
    for (let next = recovery + 1; next <= revision; next++)
      execute(keys, NO_LEASES, this.entries[next - 1]!, next)
    return keys
  }

  commit({ comparisons = [], success }: StrongTransaction): TransactionResult {
    const failedComparison = firstFailing(this.keys, comparisons)
    const succeeded = failedComparison === -1
    if (succeeded) execute(this.keys, NO_LEASES, success, this.entries.push(success))
    return { succeeded, failedComparison, revision: this.entries.length, deleted: 0 }
  }

  hasStandingReport(server: string): boolean {
    const entry = this.keys.get(STANDING_PREFIX + server)
    return entry !== undefined && decodeStanding(entry.value).report !== undefined
  }
}

/** One server's copy of the strong keys. It lags behind the log, and its calls stay unanswered, until `catchUp`. */
export class LogFollower implements StrongKeys {
  revision = 0
  private keys = new KeyValueStore()
  private listener: ((change: StrongChange) => void) | undefined
  /** The calls since the last `catchUp`. */
  private readonly unanswered: (() => void)[] = []

  constructor(
    readonly replica: string,
    private readonly log: StrongLog,
    private readonly hasMajority: () => boolean,
    private readonly onSent: (operations: readonly Operation[]) => void,
  ) {}

  get isBehind(): boolean {
    return this.revision < this.log.entries.length || this.unanswered.length > 0
  }

  catchUp(): void {
    for (const answer of this.unanswered.splice(0)) answer()
    this.applyUpTo(this.log.entries.length)
  }

  applyUpTo(revision: number): void {
    const recovery = this.log.recoveryBefore(revision)
    if (recovery > this.revision) {
      this.keys = this.log.keysAt(recovery)
      this.revision = recovery
      this.listener?.({ kind: 'reset', revision: recovery })
    }
    for (const operations of this.log.entries.slice(this.revision, revision)) {
      const events = execute(this.keys, NO_LEASES, operations, ++this.revision)
      this.listener?.({ kind: 'events', events, revision: this.revision })
    }
  }

  /** Sends a transaction that reaches the log only with the next `catchUp`. */
  sendSlowly(transaction: StrongTransaction): void {
    this.unanswered.push(() => this.log.commit(transaction))
  }

  transact(transaction: StrongTransaction): Promise<TransactionResult> {
    this.onSent(transaction.success)
    const result = this.hasMajority() ? this.log.commit(transaction) : undefined
    return new Promise((resolve) =>
      this.unanswered.push(() => resolve(result ?? this.log.commit(transaction))),
    )
  }

  barrier(): Promise<void> {
    return new Promise((resolve) => this.unanswered.push(resolve))
  }

  get(key: string): KeyValue | undefined {
    return this.keys.get(key)
  }

  list(prefix: string): KeyValue[] {
    return this.keys.list({ prefix, limit: Number.POSITIVE_INFINITY })
  }

  /** The retirements are the only watcher, and all keys are theirs. */
  watch(_prefix: string, listener: (change: StrongChange) => void): () => void {
    this.listener = listener
    return () => (this.listener = undefined)
  }

  readonly grantLease = refuseLease
  readonly renewLease = refuseLease
  readonly revokeLease = refuseLease
}

function refuseLease(): never {
  throw new Error('the explorer has no leases')
}
