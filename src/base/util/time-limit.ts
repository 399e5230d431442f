import type { Scheduler } from '../ports/environment.js'
import { armLimit } from './deadline.js'

/** Gives `work` a signal that fires when its time is up, and rejects then even if the work goes on. */
export function withTimeLimit<Result>(
  scheduler: Scheduler,
  timeoutMs: number,
  work: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    const limit = new AbortController()
    const disarm = armLimit(scheduler, { timeoutMs }, () => {
      limit.abort(new Error(`no answer within ${timeoutMs} ms`))
      reject(limit.signal.reason)
    })
    work(limit.signal).finally(disarm).then(resolve, reject)
  })
}
