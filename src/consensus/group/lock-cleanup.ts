import { ConflictError, OverloadedError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import type { Operation } from '../kv/commands.js'
import type { LeaseUse } from './lease-pool.js'
import type { LockGates } from './lock-gates.js'
import { intentKey } from './lock-keys.js'
import type { StrongStore } from './strong-store.js'

/** The delay before a failed removal is retried. */
const RETRY_MS = 500
const TRY_MS = 2_000

export interface Waiter {
  readonly key: string
  readonly use: LeaseUse
  /** Whether the waiter's key is in the store. It is 'unknown' as long as a write may still put it there. */
  state: 'absent' | 'present' | 'unknown'
  /** What a holder's release writes besides deleting the waiter. By default it only withdraws the intent. */
  release?: readonly Operation[]
}

/**
 * Deletes waiters from the store, retrying until the deletion is confirmed. Otherwise a lease that is renewed for
 * other locks would keep them alive. Retries stop when the lease is lost, since the group then deletes its keys.
 */
export class LockCleanup {
  /** The places in lock queues that have yet to be given up. They count towards `MAX_LOCAL_LOCKS`. */
  private readonly pending = new Map<Waiter, Timer | undefined>()
  private stopped = false

  constructor(
    private readonly options: {
      readonly store: StrongStore
      readonly environment: Pick<Environment, 'scheduler'>
      readonly gates: LockGates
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
    else await this.attempt(waiter)
  }

  stop(): void {
    this.stopped = true
    for (const timer of this.pending.values()) timer?.cancel()
    this.pending.clear()
  }

  private async attempt(waiter: Waiter): Promise<void> {
    const { store, gates, logger, environment } = this.options
    const { key, use, state, release = [{ kind: 'delete', key: intentKey(key) }] } = waiter
    if (!use.lease.isValid()) return this.done(waiter)
    const { id } = use.lease
    const closeGate = state === 'unknown' ? [gates.put(id)] : []
    try {
      const { revision } = await store.transact(
        { success: [...closeGate, { kind: 'delete', key }, ...release] },
        { timeoutMs: TRY_MS },
      )
      if (state === 'unknown') gates.moved(id, revision)
      this.done(waiter)
    } catch (error) {
      logger.debug({ key, error }, 'a lock is not released yet')
      // A full store refuses the holder's position, which must not keep the lock held.
      if (error instanceof OverloadedError || error instanceof ConflictError) waiter.release = []
      if (this.stopped) return this.done(waiter)
      this.pending.set(
        waiter,
        environment.scheduler.after(RETRY_MS, () => {
          void this.attempt(waiter)
        }),
      )
    }
  }

  private done(waiter: Waiter): void {
    this.pending.delete(waiter)
    waiter.use.end()
  }
}
