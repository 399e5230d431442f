/** What an operation gets while it holds a lock. */
export interface Lock {
  /** Name of the lock. */
  readonly key: string
  /**
   * Larger than the token of every earlier holder. A guarded resource must refuse a token lower than the highest that
   * it has seen. Then a holder that was frozen, and lost the lock without noticing, does no harm.
   */
  readonly fencingToken: bigint
  /**
   * Normally false: this server then has everything that earlier holders wrote while they held the lock. It is true
   * if such writes may be missing, or arrive later: after a disk was lost, and after a lease expired until the server that
   * lost it is back or retired.
   */
  readonly mayLackWrites: boolean
  /** Aborts with a LockLostError when the lock is lost or about to be. Stop the operation then. */
  readonly signal: AbortSignal
}

/** How long to wait for a lock. */
export interface LockOptions {
  /** How long to wait for the lock, in milliseconds; default 10,000. The operation itself may take longer. */
  readonly timeoutMs?: number
  /** Ends the wait for the lock. It does not end the operation. */
  readonly signal?: AbortSignal
}
