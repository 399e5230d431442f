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
import { serverOfReplica } from '../../base/model/identity.js'
import type { Lock, LockOptions } from '../../base/model/lock.js'
import type { Logger } from '../../base/model/logger.js'
import { requireKnownOptions } from '../../base/model/options.js'
import type { Environment } from '../../base/ports/environment.js'
import { Deadline, pause } from '../../base/util/deadline.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import type { Operation } from '../kv/commands.js'
import type { LeasePool, LeaseUse } from './lease-pool.js'
import { LockCleanup, type Waiter } from './lock-cleanup.js'
import { LockGates } from './lock-gates.js'
import { DOUBT_PREFIX, gateKey, intentKey, lockPrefix } from './lock-keys.js'
import { type GuardedWrites, type HolderPosition, LockRecords, removalsOf } from './lock-records.js'
import type { StrongKeys } from './strong-keys.js'

export const DEFAULT_LOCK_TIMEOUT_MS = 10_000
export const MAX_LOCK_TIMEOUT_MS = 24 * 60 * 60 * 1000
const GRANT_RETRY_MS = 100
const ANSWER_RETRY_MS = 1_000
/** How long a release waits for the journal. After that, the next holder is told that writes may be missing. */
const NUMBERING_TIMEOUT_MS = 10_000
/** Locks that one server holds, waits for or still has to release. */
export const MAX_LOCAL_LOCKS = 512

export interface LocksOptions {
  readonly store: StrongKeys
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly leases: LeasePool
  readonly writes: GuardedWrites
  readonly logger: Logger
}

/** A waiter that has reached the head of its queue, and has the writes of the earlier holders. */
interface Grant {
  readonly waiter: Waiter
  readonly fencingToken: bigint
  readonly mayLackWrites: boolean
  /** The operations with which the release updates the records of earlier holders that this one has dealt with. */
  readonly upkeep: readonly Operation[]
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
 * queues. A holder sees what earlier holders wrote to the replicated state (lock-records.ts).
 */
export class Locks {
  /** One for each call that waits, until it ends. `MAX_LOCAL_LOCKS` bounds them. */
  private readonly deadlines = new Set<Deadline>()
  private readonly gates: LockGates
  private readonly cleanup: LockCleanup
  private readonly records: LockRecords
  private trimmedForLease = 0
  private active = 0
  private waiters = 0
  private isAnswering = false
  private unwatch: (() => void) | undefined
  private readonly stopped = new AbortController()

  constructor(private readonly options: LocksOptions) {
    this.gates = new LockGates(options.store)
    this.records = new LockRecords(options.store, options.writes)
    this.cleanup = new LockCleanup({ ...options, gates: this.gates })
  }

  /** Must be called once the strong keys can be read. */
  start(): void {
    this.unwatch ??= this.options.store.watch(DOUBT_PREFIX, () => void this.answerDoubts())
    void this.answerDoubts()
  }

  /**
   * Runs the operation while this server holds the lock, and gives its result. The lock is released when the
   * operation has completed or thrown. Locks are not reentrant.
   * @throws LockTimeoutError, NoQuorumError, AbortedError, OverloadedError, NotRunningError, InvalidArgumentError:
   * the operation has not run. LockReentryError: it would wait for itself. LockLostError: the operation completed
   * but the lock was lost before its release. What the operation throws.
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
    if (this.stopped.signal.aborted) throw new NotRunningError('the node is stopping')
    if (this.active + this.cleanup.size >= MAX_LOCAL_LOCKS) {
      throw new OverloadedError(`this server holds or waits for ${MAX_LOCAL_LOCKS} locks already`)
    }
    this.active += 1
    try {
      const grant = await this.acquire(key, timeoutMs, options.signal)
      return await this.run({ locks: this, key, active: true, within }, grant, operation)
    } finally {
      this.active -= 1
    }
  }

  /** Rejects all waiting calls. Held locks are released with the leases. */
  stop(): void {
    this.stopped.abort()
    this.unwatch?.()
    for (const deadline of this.deadlines) deadline.end(new NotRunningError('the node is stopping'))
    this.cleanup.stop()
  }

  private async run<T>(
    holding: Holding,
    grant: Grant,
    operation: (lock: Lock) => Promise<T> | T,
  ): Promise<T> {
    const { key } = holding
    const { fencingToken, mayLackWrites, waiter } = grant
    const controller = new AbortController()
    const { lease } = waiter.use
    const unlisten = lease.onLost((reason) => controller.abort(reason))
    const end = this.options.writes.begin()
    let result: T
    let isHandedOn: () => Promise<boolean>
    try {
      const lock = Object.freeze(jsonSafe({ key, fencingToken, mayLackWrites, signal: controller.signal }))
      result = await holdings.run(holding, async () => operation(lock))
      if (!lease.isValid())
        throw new LockLostError(
          `lock ${JSON.stringify(key)} was lost while the operation ran. Its writes stand, and may replace those of a later holder`,
        )
    } finally {
      holding.active = false
      unlisten()
      isHandedOn = await this.release(key, grant, end)
    }
    if (await isHandedOn()) return result
    throw new LockLostError(
      `lock ${JSON.stringify(key)} was lost before its release was stored, so the next holder may have run without this operation's writes. They stand, so check them before you act on its result`,
    )
  }

  /**
   * Makes the first attempt at a release. The function that it returns tells whether later holders are certain to see the
   * operation's writes, which they wait for only if the release is stored before the lease ends (invariant RAFT-25).
   */
  private async release(
    key: string,
    { upkeep, waiter }: Grant,
    end: () => Promise<HolderPosition | undefined>,
  ): Promise<() => Promise<boolean>> {
    const mayRecord = waiter.use.lease.isValid() && !this.stopped.signal.aborted
    const position = mayRecord ? await this.awaitPosition(key, end()) : 'unknown'
    // Without a position, the intent stays behind and warns the next holder.
    if (position === 'unknown') {
      if (mayRecord) waiter.release = []
      await this.cleanup.remove(waiter)
      return async () => false
    }
    const removals = [...removalsOf([intentKey(waiter.key)]), ...upkeep]
    waiter.release = position ? [...removals, ...this.records.record(key, position)] : removals
    const isStored = new Promise<boolean>((resolve) => {
      waiter.onReleased = resolve
    })
    await this.cleanup.remove(waiter)
    return async () => position === undefined || isStored
  }

  /** Resolves with undefined if the holder has written nothing. */
  private async awaitPosition(
    key: string,
    numbered: Promise<HolderPosition | undefined>,
  ): Promise<HolderPosition | undefined | 'unknown'> {
    const { environment, logger } = this.options
    const expired = () => new Error(`the journal took more than ${NUMBERING_TIMEOUT_MS} ms`)
    const deadline = new Deadline({ environment, timeoutMs: NUMBERING_TIMEOUT_MS, expired })
    this.deadlines.add(deadline)
    try {
      return await deadline.wait(numbered)
    } catch (error) {
      logger.warn({ key, error }, 'a lock is released before its writes can be replicated')
      return 'unknown'
    } finally {
      this.deadlines.delete(deadline)
      deadline.dispose()
    }
  }

  private async acquire(key: string, timeoutMs: number, signal: AbortSignal | undefined): Promise<Grant> {
    const lagging = new Set<string>()
    const expired = () => {
      const why =
        lagging.size > 0
          ? `: what an earlier holder wrote on ${[...lagging].join(', ')} has not arrived. Bring that server back, or retire it`
          : ''
      return new LockTimeoutError(`lock ${JSON.stringify(key)} was not acquired within ${timeoutMs} ms${why}`)
    }
    const deadline = new Deadline({ environment: this.options.environment, timeoutMs, signal, expired })
    this.deadlines.add(deadline)
    try {
      for (;;) {
        const grant = await this.attempt(key, deadline, lagging).catch((error: unknown) =>
          this.awaitRetry(error, deadline),
        )
        if (grant !== undefined) return grant
      }
    } catch (error) {
      if (!(error instanceof OutcomeUnknownError)) throw error
      throw new LockTimeoutError(`lock ${JSON.stringify(key)} not got: ${error.message}`, { cause: error })
    } finally {
      this.deadlines.delete(deadline)
      deadline.dispose()
    }
  }

  /**
   * A step may fail long before the caller's time is up, because it is shared with other calls, or the session has ended.
   * The attempt has withdrawn its waiter, so another one is safe.
   */
  private async awaitRetry(error: unknown, deadline: Deadline): Promise<undefined> {
    if (!(error instanceof NoQuorumError || error instanceof OutcomeUnknownError)) throw error
    await deadline.wait(pause(this.options.environment.scheduler, GRANT_RETRY_MS)).catch((end: unknown) => {
      throw end instanceof LockTimeoutError ? error : end
    })
    return undefined
  }

  /** Returns undefined if the lease was lost while waiting. The caller then queues again with a new lease. */
  private async attempt(key: string, deadline: Deadline, lagging: Set<string>): Promise<Grant | undefined> {
    deadline.restMs()
    const prefix = lockPrefix(key)
    const use = await this.useLease(deadline)
    const { lease } = use
    const waiter: Waiter = { key: `${prefix}${lease.id}-${++this.waiters}`, use, state: 'absent' }
    try {
      await this.enter(waiter, deadline)
      this.trimOncePer(lease.id)
      const revision = await this.turn(prefix, waiter, deadline)
      const inherited = revision === undefined ? undefined : await this.catchUp(key, deadline, lagging)
      // Check the lease after the last wait, so that the operation begins in the same turn as the check.
      if (inherited && lease.isValid()) return { waiter, fencingToken: BigInt(revision!), ...inherited }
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

  /** Waits for the writes of the earlier holders. `lagging` names the servers whose writes it is waiting for. */
  private async catchUp(
    key: string,
    deadline: Deadline,
    lagging: Set<string>,
  ): Promise<Pick<Grant, 'mayLackWrites' | 'upkeep'>> {
    const { writes } = this.options
    // Both are read in one turn, because a doubt can become a position during the wait.
    const interruptions = this.records.interruptions(key)
    const positions = this.records.positions(key)
    let isAnyLost = false
    for (const position of positions) {
      if (writes.has(position)) continue
      if (this.records.isLost(position)) {
        isAnyLost = true
        continue
      }
      const server = serverOfReplica(position.replica)
      const waiting = new AbortController()
      lagging.add(server)
      try {
        if (!(await deadline.wait(writes.arrival(position, waiting.signal)))) this.records.markLost(position)
      } finally {
        waiting.abort()
      }
      lagging.delete(server)
      isAnyLost ||= this.records.isLost(position)
    }
    const obsolete = positions.filter(({ replica }) => writes.isObsolete(replica))
    return {
      mayLackWrites: isAnyLost || interruptions.mayLackWrites,
      upkeep: [...interruptions.operations, ...removalsOf(obsolete.map(({ key }) => key))],
    }
  }

  /** Tells later holders how far this server wrote under the locks that it lost. */
  private async answerDoubts(): Promise<void> {
    if (this.isAnswering) return
    this.isAnswering = true
    const { environment, logger } = this.options
    const { signal } = this.stopped
    while (!signal.aborted) {
      const doubt = this.records.ownDoubt()
      if (!doubt) break
      try {
        await this.records.answer(doubt)
      } catch (error) {
        logger.debug({ error }, 'the position of a lost lock is not recorded yet')
        await pause(environment.scheduler, ANSWER_RETRY_MS, signal)
      }
    }
    this.isAnswering = false
  }

  /** Only a lost lease leaves orphans behind, and its server then needs a new one. */
  private trimOncePer(lease: number): void {
    if (this.trimmedForLease === lease) return
    this.trimmedForLease = lease
    this.records
      .trim()
      .catch((error) => this.options.logger.debug({ error }, 'old lock intents stay for now'))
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
              success: [
                { kind: 'put', key, value: new Uint8Array(0), lease: id },
                {
                  kind: 'put',
                  key: intentKey(key),
                  value: new TextEncoder().encode(this.options.writes.replica),
                  lease: 0,
                },
              ],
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
