import type { Timer } from '../base/ports/environment.js'
import { onAbort } from '../base/util/abort.js'
import { armLimit, pause } from '../base/util/deadline.js'
import { withTimeLimit } from '../base/util/time-limit.js'
import { createRealEnvironment } from '../platform/real-environment.js'
import { StatementQueue } from './queue/statement-queue.js'

/** A connection that has answered so recently is used without a ping, which a busy server therefore never sends. */
const PING_AFTER_IDLE_MS = 5_000
const PING_LIMIT_MS = 1_000
/** At this pace, each of four connections is pinged in the background before a call would have to ping it. */
const KEEP_WARM_EVERY_MS = 1_000
/** A login can be aborted at any moment, which says nothing about an attempt to connect that has only just begun. */
const MIN_CONNECT_LIMIT_MS = 1_000
const POLL_MS = 100
/** The default pool size of both `pg` and `mysql2`. */
const USUAL_POOL_SIZE = 10
/** Neither driver can take a request out of its pool's queue, so further calls wait outside it. */
const MAX_ABANDONED_REQUESTS = 64

/** A connection that is borrowed from the game's pool. Exactly one of `release` and `discard` is called. */
export interface Loan<Connection> {
  readonly connection: Connection
  /** The object that `PoolDriver.onConnect` has reported for it. */
  readonly identity: object
  ping(): Promise<unknown>
  release(): void
  /**
   * Closes the connection, and frees its place in the pool. A running statement gets up to two seconds to end in the
   * database first, so that calls which are given up during a lock do not add to the connections there.
   */
  discard(): void
}

/** What differs between the pools of two drivers. */
export interface PoolDriver<Connection> {
  /** The most connections of the pool, if it tells. */
  readonly size?: number | undefined
  borrow(): Promise<Loan<Connection>>
  /** How many connections are open and not borrowed, if the pool tells. */
  idle?(): number
  /** Absent if the pool does not report new connections. Its connections then cannot be told apart by age. */
  readonly onConnect: ((listener: (identity: object) => void) => void) | undefined
  /** The sockets of the connections that the pool is still opening. */
  connecting(): { destroy(error: Error): void }[]
  isReadOnly(error: unknown): boolean
}

/**
 * Runs statements on a game's pool, and rids that pool of connections that have become silent or read-only. With its
 * default settings, a pool would keep both for ever. Closing a connection that was merely slow costs only a new one,
 * because a write that arrives late still has to pass its compare-and-swap.
 *
 * A connection is pinged first if it has been idle, or if any call has been abandoned since its last use. If it is
 * silent or read-only, it is closed along with all older ones. Attempts to connect that hang are ended, and a call that
 * has met a read-only server is repeated once on a new connection.
 */
export class Borrower<Connection> {
  /** Batches the calls of all sessions on this pool. */
  readonly queue: StatementQueue
  /** Whether each call gets a connection to itself. */
  readonly isPool: boolean
  private readonly environment = createRealEnvironment()
  private readonly answeredMs = new WeakMap<object, number>()
  private readonly connectingSinceMs = new WeakMap<object, number>()
  /** When a call was last given up. A connection that has not answered since then gets a ping. */
  private lastAbortMs = Number.NEGATIVE_INFINITY
  /**
   * When a connection last proved silent or read-only. Those that have not answered since then probably lead to the
   * same server.
   */
  private lastBadConnectionMs = Number.NEGATIVE_INFINITY
  private abandonedRequests = 0
  private keepsWarmForMs = 0
  private warmUntilMs = Number.NEGATIVE_INFINITY
  private warmingTimer: Timer | undefined
  /** The ping that is under way in the background. */
  private warming: Promise<unknown> | undefined

  constructor(private readonly driver: PoolDriver<Connection>) {
    this.queue = new StatementQueue(this.environment, driver.size || USUAL_POOL_SIZE)
    this.isPool = driver.onConnect !== undefined
    driver.onConnect?.((identity) => this.answeredMs.set(identity, this.nowMs()))
  }

  /**
   * Pings idle connections in the background for so long after each call, so that the next call need not wait for a ping. It delays the
   * pool's closing of them, and so is not for a game's own pool.
   */
  keepWarm(forMs: number): void {
    this.keepsWarmForMs = forMs
  }

  /** Rejects as soon as the signal fires. Work that meets a read-only server is repeated once, on a new connection. */
  async run<Result>(signal: AbortSignal, work: (connection: Connection) => Promise<Result>): Promise<Result> {
    try {
      return await this.runOnce(signal, work)
    } catch (error) {
      if (!this.driver.isReadOnly(error)) throw error
      return this.runOnce(signal, work)
    }
  }

  private async runOnce<Result>(
    signal: AbortSignal,
    work: (connection: Connection) => Promise<Result>,
  ): Promise<Result> {
    // A new connection would cost several round trips.
    if (this.warming && this.driver.idle?.() === 0) await unlessAborted(this.warming, signal)
    const loan = await this.borrowLive(signal)
    try {
      const result = await unlessAborted(work(loan.connection), signal)
      this.answeredMs.set(loan.identity, this.nowMs())
      loan.release()
      this.warmUntilMs = this.nowMs() + this.keepsWarmForMs
      this.warmLater()
      return result
    } catch (error) {
      const isReadOnly = this.driver.isReadOnly(error)
      if (isReadOnly) this.lastBadConnectionMs = this.nowMs()
      if (signal.aborted) this.lastAbortMs = this.nowMs()
      if (isReadOnly || signal.aborted) loan.discard()
      else loan.release()
      throw error
    }
  }

  private warmLater(): void {
    if (this.warmingTimer || this.nowMs() >= this.warmUntilMs) return
    this.warmingTimer = this.environment.scheduler.after(KEEP_WARM_EVERY_MS, () => {
      this.warmingTimer = undefined
      this.warming ??= this.pingIdlest().finally(() => {
        this.warming = undefined
      })
      this.warmLater()
    })
  }

  /** Pings one connection at a time, so that the others stay free. A pool that fails here fails the next call too, which reports it. */
  private async pingIdlest(): Promise<void> {
    const requests = Array.from({ length: this.driver.idle?.() ?? 0 }, () =>
      withTimeLimit(this.environment.scheduler, PING_LIMIT_MS, (signal) => this.borrow(signal)),
    )
    const loans = (await Promise.allSettled(requests)).flatMap((each) =>
      each.status === 'fulfilled' ? [each.value] : [],
    )
    const [idlest, ...others] = loans.sort((one, other) => this.lastAnswerMs(one) - this.lastAnswerMs(other))
    for (const loan of others) loan.release()
    if (!idlest) return
    if (this.lastAnswerMs(idlest) > this.nowMs() - KEEP_WARM_EVERY_MS) return idlest.release()
    if (this.lastAnswerMs(idlest) < this.lastBadConnectionMs) return idlest.discard()
    if (await this.answersPing(idlest)) {
      this.answeredMs.set(idlest.identity, this.nowMs())
      idlest.release()
    } else {
      this.lastBadConnectionMs = this.nowMs()
      idlest.discard()
    }
  }

  private lastAnswerMs({ identity }: Loan<Connection>): number {
    return this.answeredMs.get(identity) ?? Number.NEGATIVE_INFINITY
  }

  private async borrowLive(signal: AbortSignal): Promise<Loan<Connection>> {
    for (;;) {
      const loan = await this.borrow(signal)
      if (!this.driver.onConnect) return loan
      const answeredMs = this.lastAnswerMs(loan)
      if (answeredMs >= this.lastBadConnectionMs) {
        if (answeredMs >= Math.max(this.lastAbortMs, this.nowMs() - PING_AFTER_IDLE_MS)) return loan
        const answers = await this.answersPing(loan, signal)
        if (answers && !signal.aborted) return loan
        if (!signal.aborted) this.lastBadConnectionMs = this.nowMs()
      }
      loan.discard()
    }
  }

  private answersPing(loan: Loan<Connection>, signal?: AbortSignal): Promise<boolean> {
    return new Promise((resolve) => {
      const limit = { timeoutMs: PING_LIMIT_MS, signal }
      const disarm = armLimit(this.environment.scheduler, limit, () => resolve(false))
      loan
        .ping()
        .finally(disarm)
        .then(
          () => resolve(true),
          () => resolve(false),
        )
    })
  }

  private async borrow(signal: AbortSignal): Promise<Loan<Connection>> {
    while (this.abandonedRequests >= MAX_ABANDONED_REQUESTS && !signal.aborted)
      await pause(this.environment.scheduler, POLL_MS, signal)
    signal.throwIfAborted()
    const sinceMs = this.nowMs()
    const request = this.driver.borrow()
    this.endConnectsOlderThan(Number.POSITIVE_INFINITY)
    try {
      return await unlessAborted(request, signal)
    } catch (error) {
      if (signal.aborted) void this.abandon(request, this.nowMs() - sinceMs)
      throw error
    }
  }

  /**
   * Cleans up a request for a connection whose caller has given up. Hanging attempts to connect fill the pool, so they
   * are ended after as long as the caller has waited.
   */
  private async abandon(request: Promise<Loan<Connection>>, waitedMs: number): Promise<void> {
    const settled = new AbortController()
    request
      .then((loan) => loan.release())
      .catch(() => undefined)
      .finally(() => settled.abort())
    this.abandonedRequests += 1
    while (!settled.signal.aborted) {
      this.endConnectsOlderThan(Math.max(waitedMs, MIN_CONNECT_LIMIT_MS))
      await pause(this.environment.scheduler, POLL_MS, settled.signal)
    }
    this.abandonedRequests -= 1
  }

  /** The age of an attempt counts from the first call that has seen it. */
  private endConnectsOlderThan(limitMs: number): void {
    for (const socket of this.driver.connecting()) {
      const sinceMs = this.connectingSinceMs.get(socket) ?? this.nowMs()
      this.connectingSinceMs.set(socket, sinceMs)
      if (this.nowMs() - sinceMs >= limitMs)
        socket.destroy(
          new Error(`the database has not accepted a connection within ${Math.round(limitMs)} ms`),
        )
    }
  }

  private nowMs(): number {
    return this.environment.clock.monotonicMs()
  }
}

function unlessAborted<Result>(work: Promise<Result>, signal: AbortSignal): Promise<Result> {
  return new Promise((resolve, reject) => {
    const unlisten = onAbort(signal, () => reject(signal.reason))
    work.then(resolve, reject).finally(unlisten)
  })
}
