import { AbortedError, OverloadedError } from '../../base/model/errors.js'
import type { Environment } from '../../base/ports/environment.js'
import { armLimit, type Limit } from '../../base/util/deadline.js'
import { MAX_CLAIMS } from './core/claims.js'

/**
 * Holds back the asynchronous withdrawals of a server that is still loading. What such a server sees of a storage may be
 * too little or too much, and a grant would reach it only after all older writes of the donor.
 */
export class LoadWait {
  /** The calls in the order in which they began. Each is removed when it ends, and `MAX_CLAIMS` bounds them. */
  private readonly waiting = new Set<(error?: Error) => void>()

  constructor(
    private readonly environment: Pick<Environment, 'clock' | 'scheduler'>,
    private readonly standing: { readonly isLoading: () => boolean },
  ) {}

  isLoading(): boolean {
    return this.standing.isLoading()
  }

  /**
   * Calls `proceed` with what is left of the limit, once the server is no longer loading or the time is up. A call that
   * `lacks` nothing proceeds at once.
   * @throws AbortedError, OverloadedError or NotRunningError before `proceed` was called, and what `proceed` throws
   */
  before<Result>(
    limit: Limit,
    lacks: () => boolean,
    proceed: (rest: Limit) => Promise<Result>,
  ): Promise<Result> {
    if (!this.isLoading() || limit.timeoutMs === 0 || !lacks()) return proceed(limit)
    const { clock, scheduler } = this.environment
    const untilMs = clock.monotonicMs() + limit.timeoutMs
    const waited = new Promise<void>((resolve, reject) => {
      const aborted = () =>
        new AbortedError('the signal fired while this server was loading; nothing was taken')
      if (limit.signal?.aborted) throw aborted()
      if (this.waiting.size >= MAX_CLAIMS)
        throw new OverloadedError(
          `${MAX_CLAIMS} calls already wait for this server to load; try again shortly`,
        )
      const end = (error?: Error) => {
        disarm()
        this.waiting.delete(end)
        if (error) reject(error)
        else resolve()
      }
      const disarm = armLimit(scheduler, limit, (why) => end(why === 'aborted' ? aborted() : undefined))
      this.waiting.add(end)
    })
    return waited.then(() => proceed({ ...limit, timeoutMs: Math.max(0, untilMs - clock.monotonicMs()) }))
  }

  /** Called when the server's standing may have changed. */
  check(): void {
    if (this.waiting.size > 0 && !this.isLoading()) for (const end of [...this.waiting]) end()
  }

  rejectAll(error: Error): void {
    for (const end of [...this.waiting]) end(error)
  }
}
