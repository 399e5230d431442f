import { OverloadedError } from '../../base/model/errors.js'
import type { Scheduler } from '../../base/ports/environment.js'
import { onAbort } from '../../base/util/abort.js'
import { armLimit } from '../../base/util/deadline.js'

/** The most operations of one session that may wait for a snapshot to be taken. */
export const MAX_HELD_OPERATIONS = 10_000

/**
 * A readers-writer lock between the asynchronous operations of a session and its snapshots. Operations run concurrently,
 * and a snapshot is taken only when none is in flight. A waiting snapshot holds back new operations, because a steady
 * stream of overlapping ones would otherwise starve it.
 *
 * A snapshot also waits until the game has heard of each awaited move, so that it has what the game ties to that move. That
 * ends with the session, since the game then discards the inventory.
 */
export class OperationGate {
  private running = 0
  /** The awaited moves that have happened, and to which the game has not yet had a turn to react. */
  private unheard = 0
  private held = 0
  private pending: { readonly take: () => void; readonly over: Promise<unknown> } | undefined

  constructor(
    private readonly scheduler: Scheduler,
    private readonly ending: AbortSignal,
  ) {
    // The session may end within a method of its inventory, and so in the middle of a move.
    onAbort(ending, () => void Promise.resolve().then(() => this.review()))
  }

  /** Whether no `run` is in flight. */
  get isIdle(): boolean {
    return this.running === 0
  }

  get allowsSnapshot(): boolean {
    return this.isIdle && (this.unheard === 0 || this.ending.aborted)
  }

  /** Runs an operation, starting synchronously unless a snapshot is waiting. */
  async run<Result>(operation: () => Result | Promise<Result>): Promise<Result> {
    while (this.pending) await this.holdUntil(this.pending.over)
    this.running += 1
    try {
      return await operation()
    } finally {
      this.running -= 1
      this.review()
    }
  }

  /** Runs an awaited move, which calls `moving` in the turn in which it changes the inventory. Until then it delays no snapshot. */
  async move<Result>(call: (moving: () => void) => Promise<Result>): Promise<Result> {
    // While an operation is in flight, the move may be a part of it.
    while (this.pending && this.isIdle) await this.holdUntil(this.pending.over)
    let hasMoved = false
    try {
      return await call(() => {
        hasMoved = true
        this.unheard += 1
      })
    } finally {
      if (hasMoved)
        this.scheduler.soon(() => {
          this.unheard -= 1
          this.review()
        })
    }
  }

  /** Calls `capture` at the first moment that allows a snapshot. The caller makes one such call at a time. */
  async whenIdle<Result>(capture: () => Result, timeoutMs: number): Promise<Result> {
    if (this.allowsSnapshot) return capture()
    let take = () => {}
    const captured = new Promise<Result>((resolve, reject) => {
      const disarm = armLimit(this.scheduler, { timeoutMs }, () => {
        // A move waits only for the disk, as the save itself would.
        if (this.isIdle) return
        this.pending = undefined
        const advice = 'an operation must not wait for save(), close() or another run() of its session'
        reject(
          new OverloadedError(
            `not saved, because session.run() did not finish within ${timeoutMs} ms; ${advice}`,
          ),
        )
      })
      take = () => {
        this.pending = undefined
        disarm()
        try {
          resolve(capture())
        } catch (error) {
          reject(error)
        }
      }
    })
    this.pending = { take, over: captured.catch(() => undefined) }
    return captured
  }

  private review(): void {
    if (this.allowsSnapshot) this.pending?.take()
  }

  /** @throws OverloadedError */
  private async holdUntil(snapshot: Promise<unknown>): Promise<void> {
    if (this.held >= MAX_HELD_OPERATIONS)
      throw new OverloadedError(`${MAX_HELD_OPERATIONS} operations are waiting for a save`)
    this.held += 1
    await snapshot
    this.held -= 1
  }
}
