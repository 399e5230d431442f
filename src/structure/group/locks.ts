import { AsyncLocalStorage } from 'node:async_hooks'
import { checkKey } from '../../base/model/checks.js'
import {
  ConflictError,
  InvalidArgumentError,
  LockLostError,
  LockReentryError,
  LockTimeoutError,
  NoQuorumError,
  NotRunningError,
  OutcomeUnknownError,
  OverloadedError,
} from '../../base/model/errors.js'
import type { Lock, LockOptions } from '../../base/model/lock.js'
import type { Logger } from '../../base/model/logger.js'
import { requireKnownOptions } from '../../base/model/options.js'
import type { Environment } from '../../base/ports/environment.js'
import { Deadline, pause } from '../../base/util/deadline.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import type { LeasePool, LeaseUse } from './lease-pool.js'
import { LockCleanup, type Waiter } from './lock-cleanup.js'
import { LockGates } from './lock-gates.js'
import { gateKey, lockPrefix } from './lock-keys.js'
import type { StrongStore } from './strong-store.js'

export const DEFAULT_LOCK_TIMEOUT_MS = 10_000
export const MAX_LOCK_TIMEOUT_MS = 24 * 60 * 60 * 1000
const GRANT_RETRY_MS = 100
/** Locks that one server holds, waits for or still has to release. */
export const MAX_LOCAL_LOCKS = 512

export interface LocksOptions {
  readonly store: StrongStore
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly leases: LeasePool
  readonly logger: Logger
}

interface Holding {
  readonly locks: Locks
  readonly key: string
  active: boolean
  readonly within: Holding | undefined
}

/**
 * The locks that the running code holds. All nodes of a process share one storage. For every promise, the runtime goes
 * through all storages that were ever used, and it keeps their contents.
 */
const holdings = new AsyncLocalStorage<Holding>()

/**
 * Fair mesh-wide locks, following etcd's recipe (clientv3/concurrency Mutex) and Burrows 2006 (Chubby) for leases
 * and sequencers. Each waiter is a key under its server's lease. The oldest waiter holds the lock, and every other
 * one watches only its predecessor. A server that dies loses its lease, and with it its locks and its places in the
 * queues.
 */
export class Locks {
  private readonly deadlines = new Set<Deadline>()
  private readonly gates: LockGates
  private readonly cleanup: LockCleanup
  private active = 0
  private waiters = 0
  private stopped = false

  constructor(private readonly options: LocksOptions) {
    this.gates = new LockGates(options.store)
    this.cleanup = new LockCleanup({ ...options, gates: this.gates })
  }

  /**
   * Runs the operation while this server holds the lock, and gives its result. The lock is released when the
   * operation has completed or thrown. Locks are not reentrant.
   * @throws LockTimeoutError, NoQuorumError, AbortedError, OverloadedError, NotRunningError, InvalidArgumentError:
   * the operation has not run. LockReentryError: it would wait for itself. LockLostError: the operation completed
   * but the lock was lost meanwhile. What the operation throws.
   */
  async executeAtomic<T>(
    key: string,
    operation: (lock: Lock) => Promise<T> | T,
    options: LockOptions = {},
  ): Promise<T> {
    checkKey(key, 'lock key')
    const timeoutMs = checkOptions(options)
    const within = holdings.getStore()
    for (let held = within; held !== undefined; held = held.within) {
      if (held.active && held.locks === this && held.key === key) {
        throw new LockReentryError(
          `lock ${JSON.stringify(key)} is held by the very operation that asks for it`,
        )
      }
    }
    if (this.stopped) throw new NotRunningError('the node is stopping')
    if (this.active + this.cleanup.size >= MAX_LOCAL_LOCKS) {
      throw new OverloadedError(`this server holds or waits for ${MAX_LOCAL_LOCKS} locks already`)
    }
    this.active += 1
    try {
      const { waiter, fencingToken } = await this.acquire(key, timeoutMs, options.signal)
      return await this.run({ locks: this, key, active: true, within }, waiter, fencingToken, operation)
    } finally {
      this.active -= 1
    }
  }

  /** Rejects all waiting calls. Held locks are released with the leases. */
  stop(): void {
    this.stopped = true
    for (const deadline of this.deadlines) deadline.end(new NotRunningError('the node is stopping'))
    this.cleanup.stop()
  }

  private async run<T>(
    holding: Holding,
    waiter: Waiter,
    fencingToken: bigint,
    operation: (lock: Lock) => Promise<T> | T,
  ): Promise<T> {
    const controller = new AbortController()
    const { lease } = waiter.use
    const unlisten = lease.onLost((reason) => controller.abort(reason))
    try {
      const lock = Object.freeze(jsonSafe({ key: holding.key, fencingToken, signal: controller.signal }))
      const result = await holdings.run(holding, async () => operation(lock))
      if (lease.isValid()) return result
      throw new LockLostError(`lock ${JSON.stringify(holding.key)} was lost while the operation ran`)
    } finally {
      holding.active = false
      unlisten()
      await this.cleanup.remove(waiter)
    }
  }

  private async acquire(
    key: string,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<{ waiter: Waiter; fencingToken: bigint }> {
    const expired = () =>
      new LockTimeoutError(`lock ${JSON.stringify(key)} was not acquired within ${timeoutMs} ms`)
    const deadline = new Deadline({ environment: this.options.environment, timeoutMs, signal, expired })
    this.deadlines.add(deadline)
    try {
      for (;;) {
        const acquired = await this.attempt(lockPrefix(key), deadline)
        if (acquired !== undefined) return acquired
      }
    } catch (error) {
      if (!(error instanceof OutcomeUnknownError)) throw error
      throw new LockTimeoutError(`lock ${JSON.stringify(key)} not got: ${error.message}`, { cause: error })
    } finally {
      this.deadlines.delete(deadline)
      deadline.dispose()
    }
  }

  /** Returns undefined if the lease was lost while waiting. The caller then queues again with a new lease. */
  private async attempt(prefix: string, deadline: Deadline) {
    deadline.restMs()
    const use = await this.useLease(deadline)
    const { lease } = use
    const waiter: Waiter = { key: `${prefix}${lease.id}-${++this.waiters}`, use, state: 'absent' }
    try {
      await this.enter(waiter, deadline)
      const revision = await this.turn(prefix, waiter, deadline)
      // Check the lease after the last wait, so that the operation begins in the same turn as the check.
      if (revision !== undefined && lease.isValid()) return { waiter, fencingToken: BigInt(revision) }
    } catch (error) {
      void this.cleanup.remove(waiter)
      // The state machine may have refused the write because the lease has expired.
      if (error instanceof ConflictError) await deadline.wait(lease.verify())
      if (lease.isValid() || error instanceof NotRunningError) throw error
      deadline.restMs()
      return undefined
    }
    void this.cleanup.remove(waiter)
    await deadline.wait(lease.verify())
    return undefined
  }

  /**
   * Retries the grant, since one attempt times out after half a TTL and the caller may wait longer. A lease whose
   * grant went unnoticed simply expires.
   */
  private async useLease(deadline: Deadline): Promise<LeaseUse> {
    const { environment, leases } = this.options
    let failure: Error | undefined
    for (;;) {
      let using: Promise<LeaseUse> | undefined
      try {
        if (failure) await deadline.wait(pause(environment.scheduler, GRANT_RETRY_MS))
        using = leases.use()
        return await deadline.wait(using)
      } catch (error) {
        using?.then(
          (late) => late.end(),
          () => undefined,
        )
        if (error instanceof LockTimeoutError && failure instanceof NoQuorumError) throw failure
        if (!isLateGrant(error)) throw error
        failure = error
      }
    }
  }

  /** Puts the waiter at the end of the queue. */
  private async enter(waiter: Waiter, deadline: Deadline): Promise<void> {
    const { key, use } = waiter
    const { id } = use.lease
    while (waiter.state === 'absent') {
      const gate = this.gates.revision(use.lease)
      const operand = await deadline.wait(gate)
      const timeoutMs = deadline.restMs()
      waiter.state = 'unknown'
      try {
        const { succeeded } = await deadline.wait(
          this.options.store.transact(
            {
              comparisons: [{ key: gateKey(id), target: 'mod-revision', operator: '=', operand }],
              success: [{ kind: 'put', key, value: new Uint8Array(0), lease: id }],
            },
            { timeoutMs },
          ),
        )
        waiter.state = succeeded ? 'present' : 'absent'
        if (!succeeded) this.gates.forget(id, gate)
      } catch (error) {
        if (error instanceof NoQuorumError || error instanceof ConflictError) waiter.state = 'absent'
        throw error
      }
    }
  }

  /**
   * Waits until no other waiter is before this one. Returns the revision at which this waiter was created, or undefined
   * when it is gone. The local state may be behind. When it shows this waiter, it also shows all earlier waiters that
   * still exist. So this server may wait for a waiter that has gone, but it never overlooks an existing one.
   */
  private async turn(prefix: string, waiter: Waiter, deadline: Deadline): Promise<number | undefined> {
    const { store } = this.options
    if (store.get(waiter.key) === undefined) {
      await deadline.wait(store.barrier({ timeoutMs: deadline.restMs() }))
    }
    for (;;) {
      const own = store.get(waiter.key)
      if (own === undefined || !waiter.use.lease.isValid()) return undefined
      let before: { key: string; createRevision: number } | undefined
      for (const other of store.list(prefix)) {
        if (other.createRevision >= own.createRevision) continue
        if (before === undefined || other.createRevision > before.createRevision) before = other
      }
      if (before === undefined) return own.createRevision
      await this.changed(before.key, waiter, deadline)
    }
  }

  /** Waits until the key is deleted, the watch is reset, or the waiter's lease is lost. */
  private async changed(key: string, { use }: Waiter, deadline: Deadline): Promise<void> {
    let end: () => void = () => undefined
    try {
      const change = new Promise<void>((resolve) => {
        const unwatch = this.options.store.watch(key, (seen) => {
          if (
            seen.kind === 'reset' ||
            seen.events.some((event) => event.kind === 'delete' && event.key === key)
          )
            resolve()
        })
        const unlisten = use.lease.onLost(() => resolve())
        end = () => {
          unwatch()
          unlisten()
        }
      })
      await deadline.wait(change)
    } finally {
      end()
    }
  }
}

function isLateGrant(error: unknown): error is Error {
  return (
    error instanceof NoQuorumError || error instanceof OutcomeUnknownError || error instanceof LockLostError
  )
}

function checkOptions(options: LockOptions): number {
  requireKnownOptions('executeAtomic', options, { timeoutMs: true, signal: true })
  const { timeoutMs = DEFAULT_LOCK_TIMEOUT_MS } = options
  if (!(timeoutMs > 0 && timeoutMs <= MAX_LOCK_TIMEOUT_MS)) {
    throw new InvalidArgumentError(`timeoutMs: above 0, at most ${MAX_LOCK_TIMEOUT_MS}`)
  }
  return timeoutMs
}
