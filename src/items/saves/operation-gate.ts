import { OverloadedError } from '../../base/model/errors.js'
import type { Scheduler } from '../../base/ports/environment.js'
import { armLimit } from '../../base/util/deadline.js'

/** The most operations of one session that may wait for a snapshot to be taken. */
export const MAX_HELD_OPERATIONS = 10_000

/**
 * A readers-writer lock between the asynchronous operations of a session and its snapshots. Operations run concurrently,
 * and a snapshot is taken only when none is in flight. A waiting snapshot holds back new operations, because a steady
 * stream of overlapping ones would otherwise starve it.
 */
export class OperationGate {
  private running = 0
  private held = 0
  private pending: { readonly attempt: () => void; readonly over: Promise<unknown> } | undefined

  constructor(private readonly scheduler: Scheduler) {}

  get isIdle(): boolean {
    return this.running === 0
  }

  /** Runs an operation, starting synchronously unless a snapshot is waiting. */
  async run<Result>(operation: () => Result | Promise<Result>): Promise<Result> {
    while (this.pending) {
      if (this.held >= MAX_HELD_OPERATIONS)
        throw new OverloadedError(`${MAX_HELD_OPERATIONS} operations are waiting for a save`)
      this.held += 1
      await this.pending.over
      this.held -= 1
    }
    this.running += 1
    try {
      return await operation()
    } finally {
      this.running -= 1
      if (this.running === 0) (this.pending as OperationGate['pending'])?.attempt()
    }
  }

  /** Calls `capture` at the first moment without an operation in flight. The caller makes one such call at a time. */
  async whenIdle<Result>(capture: () => Result, timeoutMs: number): Promise<Result> {
    if (this.running === 0) return capture()
    let attempt = () => {}
    const captured = new Promise<Result>((resolve, reject) => {
      const disarm = armLimit(this.scheduler, { timeoutMs }, () => {
        this.pending = undefined
        const advice = 'an operation must not wait for save(), close() or another run() of its session'
        reject(
          new OverloadedError(
            `not saved, because session.run() did not finish within ${timeoutMs} ms; ${advice}`,
          ),
        )
      })
      attempt = () => {
        this.pending = undefined
        disarm()
        try {
          resolve(capture())
        } catch (error) {
          reject(error)
        }
      }
    })
    this.pending = { attempt, over: captured.catch(() => undefined) }
    return captured
  }
}
