import type { Clock } from '../../base/ports/environment.js'
import type { Comparison, Operation } from '../kv/commands.js'
import type { KeyEvent, KeyValue } from '../kv/key-value-store.js'

/** Limits for a strong operation. */
export interface StrongOptions {
  /** How long to try, in milliseconds; default 5,000. */
  readonly timeoutMs?: number
  /** Ends the wait; the call rejects with AbortedError, and what was sent may still happen. */
  readonly signal?: AbortSignal
}

export const DEFAULT_STRONG_TIMEOUT_MS = 5_000

/**
 * Shares a caller's `timeoutMs` among the steps of one call, each of which asks for what is left. Without one, each step has
 * the default, since their number may be large.
 */
export function restOf<Options extends StrongOptions>(clock: Clock, options: Options): () => Options {
  // Plain JavaScript and JSON give null for a missing value.
  if (options.timeoutMs == null) return () => options
  const endMs = clock.monotonicMs() + options.timeoutMs
  return () => ({ ...options, timeoutMs: Math.max(0, endMs - clock.monotonicMs()) })
}

/** If every comparison holds, `success` happens as one revision, else `failure` does. */
export interface StrongTransaction {
  readonly comparisons?: readonly Comparison[]
  readonly success: readonly Operation[]
  readonly failure?: readonly Operation[]
}

export interface TransactionResult {
  readonly succeeded: boolean
  /** Position of the first comparison that did not hold, or -1. */
  readonly failedComparison: number
  /**
   * The revision of the strong keys after the transaction. It exceeds that of every earlier put, so it can serve as a fencing
   * token.
   */
  readonly revision: number
  readonly deleted: number
}

/**
 * What a watcher gets: events of one or more revisions, or a reset. After a reset it has missed events and must read
 * the state again.
 */
export type StrongChange =
  | { readonly kind: 'events'; readonly events: readonly KeyEvent[]; readonly revision: number }
  | { readonly kind: 'reset'; readonly revision: number }

export interface ListPart {
  readonly after?: string
  readonly limit?: number
}

/**
 * The mesh's strong keys, which live in the Raft group or a backend, as code on one server sees them.
 *
 * Writes take effect once, on all servers in one order. They throw
 *  - NoQuorumError: not done, certainly (no leader or majority within the timeout);
 *  - OutcomeUnknownError: sent, but what became of it is not known;
 *  - OverloadedError: too much under way here; AbortedError: the signal fired (then the outcome is unknown);
 *  - NotRunningError: the node is stopping.
 * Reads are local and may be behind; `barrier` first makes them linearizable.
 */
export interface StrongKeys {
  /** This server's replica id, the name under which it takes part. */
  readonly replica: string
  /** Revision that local reads reflect. */
  readonly revision: number
  get(key: string): KeyValue | undefined
  /** Keys with the prefix, in order: all of them, or a part of at most `limit` after the key `after`. */
  list(prefix: string, part?: ListPart): KeyValue[]
  /**
   * Resolves when local reads reflect every write that any server knew to be done before this call.
   * @throws NoQuorumError, AbortedError, NotRunningError
   */
  barrier(options?: StrongOptions): Promise<void>
  transact(transaction: StrongTransaction, options?: StrongOptions): Promise<TransactionResult>
  /** Resolves with the lease's id. It ends when not renewed for `ttlMs`, and its keys go with it. */
  grantLease(ttlMs: number, options?: StrongOptions): Promise<number>
  /** Resolves true when renewed, false when the lease has ended. */
  renewLease(lease: number, options?: StrongOptions): Promise<boolean>
  revokeLease(lease: number, options?: StrongOptions): Promise<void>
  /**
   * Calls back after each applied change to keys with the prefix, from now on, in order, on a turn of its own.
   * The listener must not throw. Returns the function that ends it.
   */
  watch(prefix: string, listener: (change: StrongChange) => void): () => void
}
