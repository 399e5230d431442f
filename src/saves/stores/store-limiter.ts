import type { Scheduler, Timer } from '../../base/ports/environment.js'
import { onAbort } from '../../base/util/abort.js'

/** The most sessions of a node that use their stores at once, apart from those whose calls hang. */
export const MAX_CONCURRENT_STORE_CALLS = 64
/** What a call counts whose store answers many of them with one statement. Any other store may serve its calls one by one. */
const BATCHED_WEIGHT = 1 / 4
/** If no permit is returned and no call succeeds for this long while others wait, the present ones stop counting towards the limit. */
const HANG_TIMEOUT_MS = 1_000

interface Permit {
  readonly weight: number
}

interface CallTraits<Result> {
  readonly isBatched?: boolean | undefined
  readonly isLastOfWorld?: boolean
  /** For work that reports a failure in its result, and not by an error. */
  readonly isSuccess?: (result: Result) => boolean
}

/**
 * A semaphore that limits how many sessions of a node use their stores at once. A shutdown saves thousands of them at
 * once. If they all queued inside the disk or a connection pool, their time limits would run there, and healthy writes
 * would count as stalled.
 */
export class StoreLimiter {
  /** The permits that count towards the limit. Each is removed when its work ends or seems to hang. */
  private readonly running = new Set<Permit>()
  /** The sum of their weights. */
  private load = 0
  /** The waiting calls, oldest first and at most one for each session. Each is removed when it begins or its signal fires. */
  private readonly waiting = new Set<() => void>()
  /** The waiting calls of low priority. */
  private readonly lowPriority = new Set<() => void>()
  private isStopping = false
  private timer: Timer | undefined

  constructor(private readonly scheduler: Scheduler) {}

  /**
   * Gives the last saves of chunks low priority from now on, since only players have to wait for this server if theirs
   * is missing.
   */
  preferPlayers(): void {
    this.isStopping = true
  }

  /** Runs `work` with a permit, synchronously if one is free. @throws what `work` throws, or the signal's reason */
  async take<Result>(
    work: () => Promise<Result>,
    signal: AbortSignal,
    { isBatched, isLastOfWorld, isSuccess }: CallTraits<Result> = {},
  ): Promise<Result> {
    const permit = { weight: isBatched ? BATCHED_WEIGHT : 1 }
    if (this.load < MAX_CONCURRENT_STORE_CALLS) this.grant(permit)
    else
      await this.waitFor(permit, isLastOfWorld && this.isStopping ? this.lowPriority : this.waiting, signal)
    try {
      const result = await work()
      // A store that works off the calls of a stall does not hang. Each further second would otherwise lengthen its queue.
      if (!this.running.has(permit) && (isSuccess?.(result) ?? true)) this.admit()
      return result
    } finally {
      if (this.running.delete(permit)) {
        this.load -= permit.weight
        this.admit()
      }
    }
  }

  private grant(permit: Permit): void {
    this.running.add(permit)
    this.load += permit.weight
  }

  private waitFor(permit: Permit, queue: Set<() => void>, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const begin = () => {
        unlisten()
        this.grant(permit)
        resolve()
      }
      queue.add(begin)
      const unlisten = onAbort(signal, () => {
        queue.delete(begin)
        reject(signal.reason)
      })
      this.watchForHangs()
    })
  }

  private admit(): void {
    for (const queue of [this.waiting, this.lowPriority])
      for (const begin of queue) {
        if (this.load >= MAX_CONCURRENT_STORE_CALLS) break
        queue.delete(begin)
        begin()
      }
    this.timer?.cancel()
    this.timer = undefined
    if (this.waiting.size + this.lowPriority.size > 0) this.watchForHangs()
  }

  /** One store that hangs must not keep the sessions of other stores waiting for its whole time limit. */
  private watchForHangs(): void {
    this.timer ??= this.scheduler.after(HANG_TIMEOUT_MS, () => {
      this.running.clear()
      this.load = 0
      this.admit()
    })
  }
}
