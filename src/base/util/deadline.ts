import { AbortedError } from '../model/errors.js'
import type { Environment, Scheduler } from '../ports/environment.js'
import { onAbort } from './abort.js'

export interface Limit {
  readonly timeoutMs: number
  readonly signal?: AbortSignal | undefined
}

/**
 * Calls `fire` once, when the time is up or the signal fires, whichever comes first; at once when the signal has fired
 * already. Returns a function that disarms both, however often it is called.
 */
export function armLimit(
  scheduler: Scheduler,
  { timeoutMs, signal }: Limit,
  fire: (why: 'timeout' | 'aborted') => void,
): () => void {
  const end = (why: 'timeout' | 'aborted') => {
    disarm()
    fire(why)
  }
  let isArmed = true
  let unlisten: (() => void) | undefined
  const timer = scheduler.after(timeoutMs, () => end('timeout'))
  const disarm = () => {
    if (!isArmed) return
    isArmed = false
    timer.cancel()
    unlisten?.()
  }
  unlisten = onAbort(signal, () => end('aborted'))
  return disarm
}

/** Resolves after `delayMs`, or as soon as the signal fires. */
export function pause(scheduler: Scheduler, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    armLimit(scheduler, { timeoutMs: delayMs, signal }, () => resolve())
  })
}

/** Polls a condition that no event announces. Resolves to false if it does not hold within `timeoutMs`. */
export async function holdsWithin(
  { clock, scheduler }: Pick<Environment, 'clock' | 'scheduler'>,
  holds: () => boolean | Promise<boolean>,
  timeoutMs: number,
  stepMs = 20,
): Promise<boolean> {
  const endMs = clock.monotonicMs() + timeoutMs
  while (!(await holds())) {
    if (clock.monotonicMs() >= endMs) return false
    await pause(scheduler, stepMs)
  }
  return true
}

interface DeadlineOptions extends Limit {
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  /** What to throw when the time is up. */
  readonly expired: () => Error
}

/** A shared limit for several waits, which ends with a timeout, an AbortSignal or a call of `end`. */
export class Deadline {
  private readonly endMs: number
  private readonly disarm: () => void
  /** One for each wait in progress, removed when it ends. */
  private readonly waiting = new Set<(error: Error) => void>()
  private failure: Error | undefined

  constructor(private readonly options: DeadlineOptions) {
    const { environment, timeoutMs, expired } = options
    this.endMs = environment.clock.monotonicMs() + timeoutMs
    this.disarm = armLimit(environment.scheduler, options, (why) =>
      this.end(why === 'timeout' ? expired() : new AbortedError('the signal fired while waiting')),
    )
  }

  /** Milliseconds left, above 0. @throws what it ended with */
  restMs(): number {
    if (this.failure) throw this.failure
    const restMs = this.endMs - this.options.environment.clock.monotonicMs()
    if (restMs > 0) return restMs
    throw this.options.expired()
  }

  /** Rejects all current and future waits with the error. */
  end(error: Error): void {
    this.failure ??= error
    for (const reject of [...this.waiting]) reject(this.failure)
  }

  /** Settles as `work` does, unless the deadline ends first, in which case the result of `work` is ignored. */
  wait<T>(work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const stop = (error: Error) => {
        this.waiting.delete(stop)
        reject(error)
      }
      this.waiting.add(stop)
      work.then(resolve, reject).finally(() => this.waiting.delete(stop))
      if (this.failure) stop(this.failure)
    })
  }

  dispose(): void {
    this.disarm()
  }
}
