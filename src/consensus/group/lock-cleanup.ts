import {
  ConflictError,
  NoQuorumError,
  OutcomeUnknownError,
  OverloadedError,
} from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import type { Operation } from '../kv/commands.js'
import type { LeaseUse } from './lease-pool.js'
import type { LockGates } from './lock-gates.js'
import { intentKey } from './lock-keys.js'
import type { StrongKeys } from './strong-keys.js'

/** The delay before a failed removal is retried. */
const RETRY_MS = 500
const TRY_MS = 2_000

export interface Waiter {
  readonly key: string
  readonly use: LeaseUse
  /** Whether the waiter's key is in the strong keys. It is 'unknown' as long as a write may still put it there. */
  state: 'absent' | 'present' | 'unknown'
  /** What a holder's release writes besides deleting the waiter. By default it only withdraws the intent. */
  release?: readonly Operation[]
  /** Hears whether the release was stored while the lease lasted. Only the first call counts. */
  onReleased?: (isInTime: boolean) => void
}

/**
 * Deletes waiters from the strong keys, retrying until the deletion is confirmed. Otherwise a lease that is renewed for
 * other locks would keep them alive. So would, for its whole term, one that this server has given up during an outage: the group
 * starts every term anew when it is back.
 */
export class LockCleanup {
  /** The places in lock queues that have yet to be given up. They count towards `MAX_LOCAL_LOCKS`. */
  private readonly pending = new Map<Waiter, Timer | undefined>()
  private stopped = false

  constructor(
    private readonly options: {
      readonly store: StrongKeys
      readonly environment: Pick<Environment, 'scheduler'>
      readonly gates: LockGates
      readonly writes: { readonly replica: string }
      readonly logger: Logger
    },
  ) {}

  /** Removals that are not certain yet. */
  get size(): number {
    return this.pending.size
  }

  /** Resolves when it is removed, or when the first attempt at that has failed and others will follow. */
  async remove(waiter: Waiter): Promise<void> {
    this.pending.set(waiter, undefined)
    if (waiter.state === 'absent') this.done(waiter)
    else if (waiter.use.lease.isValid()) await this.attempt(waiter)
    else void this.attempt(waiter)
  }

  stop(): void {
    this.stopped = true
    for (const timer of this.pending.values()) timer?.cancel()
    for (const waiter of this.pending.keys()) waiter.onReleased?.(false)
    this.pending.clear()
  }

  private async attempt(waiter: Waiter): Promise<void> {
    const { store, gates, logger } = this.options
    const { key, use, state, release = [{ kind: 'delete', key: intentKey(key) }] } = waiter
    if (!use.lease.isValid()) return this.attemptWithoutLease(waiter)
    const { id } = use.lease
    const closeGate = state === 'unknown' ? [gates.put(id)] : []
    try {
      const { revision } = await store.transact(
        { success: [...closeGate, { kind: 'delete', key }, ...release] },
        { timeoutMs: TRY_MS },
      )
      if (state === 'unknown') gates.moved(id, revision)
      waiter.onReleased?.(release.length > 0 && use.lease.isValid())
      this.done(waiter)
    } catch (error) {
      logger.debug({ key, error }, 'a lock is not released yet')
      // A full store refuses the holder's position, which must not keep the lock held.
      if (error instanceof OverloadedError || error instanceof ConflictError) waiter.release = []
      this.retry(waiter)
    }
  }

  /**
   * The group may have ended the lease, or be another one in which its id is another server's, so the waiter must still be this
   * server's. Without a release its intent stays, and warns the next holder as after an expiry.
   */
  private async attemptWithoutLease(waiter: Waiter): Promise<void> {
    const { logger, store, writes } = this.options
    const { key, release = [], use } = waiter
    waiter.onReleased?.(false)
    use.end()
    if (this.stopped) return this.done(waiter)
    const operand = new TextEncoder().encode(writes.replica)
    const comparisons = [
      { key, target: 'exists', exists: true },
      { key: intentKey(key), target: 'value', operator: '=', operand },
    ] as const
    try {
      await store.transact(
        { comparisons, success: [{ kind: 'delete', key }, ...release] },
        { timeoutMs: TRY_MS },
      )
      this.done(waiter)
    } catch (error) {
      logger.debug({ key, error }, 'a lock whose lease is lost is not released yet')
      // After any other refusal, the lease's expiry will do.
      if (error instanceof NoQuorumError || error instanceof OutcomeUnknownError) this.retry(waiter)
      else this.done(waiter)
    }
  }

  private retry(waiter: Waiter): void {
    if (this.stopped) this.done(waiter)
    else
      this.pending.set(
        waiter,
        this.options.environment.scheduler.after(RETRY_MS, () => void this.attempt(waiter)),
      )
  }

  private done(waiter: Waiter): void {
    this.pending.delete(waiter)
    waiter.onReleased?.(false)
    waiter.use.end()
  }
}
