import { AbortedError, OverloadedError } from '../../base/model/errors.js'
import type { Scheduler } from '../../base/ports/environment.js'
import { eitherSignal, onAbort } from '../../base/util/abort.js'
import { armLimit, pause } from '../../base/util/deadline.js'
import { InFlight } from '../../items/gate/in-flight.js'
import type { MoveGate } from '../../items/gate/move-gate.js'

/** The most operations of one session that may wait for a snapshot to be taken. */
export const MAX_QUEUED_OPERATIONS = 10_000

/**
 * One session's part of the `MoveGate`. It is a readers-writer lock between the session's asynchronous operations and
 * its snapshots. Operations run concurrently, and a snapshot is taken only when none is in flight. New operations queue
 * behind a waiting snapshot, which a steady stream of them would otherwise starve. They also wait during a *hold*, in
 * which a backup pauses all moves.
 *
 * A snapshot also waits until the game has seen the result of each awaited move, so that it includes the game's
 * reaction. That wait ends with the session, since the game then discards the inventory.
 */
export class SessionGate {
  private readonly runs: InFlight
  /** The awaited moves that have happened, and to which the game has not yet had a turn to react. */
  private readonly unobservedMoves = new InFlight(() => this.notifyIfIdle())
  private queuedCount = 0
  private pending: { readonly take: () => void; readonly over: Promise<unknown> } | undefined
  /** Set while operations are paused for a *cut*, in which several sessions take their snapshots at once. */
  private cut:
    | { readonly changed: () => void; readonly over: Promise<void>; readonly end: () => void }
    | undefined

  constructor(
    private readonly serverGate: MoveGate,
    private readonly scheduler: Scheduler,
    private readonly ending: AbortSignal,
  ) {
    this.runs = serverGate.runs.part(() => this.notifyIfIdle())
    // The session may end within a method of its inventory, and so in the middle of a move.
    onAbort(ending, () => void Promise.resolve().then(() => this.notifyIfIdle()))
  }

  /** Whether no `run` is in flight. */
  get isIdle(): boolean {
    return this.runs.isIdle
  }

  get allowsSnapshot(): boolean {
    return this.isIdle && (this.unobservedMoves.isIdle || this.ending.aborted)
  }

  /** Whether an awaited move has to call `waitForHoldEnd` before it looks at the inventory. */
  get isHeld(): boolean {
    return this.serverGate.holdsAwaitedMoves && !this.ending.aborted
  }

  /** Waits for the end of a backup's hold, and returns whether the session is still open. @throws AbortedError */
  async waitForHoldEnd(aborting: AbortSignal | undefined): Promise<boolean> {
    const { signal, release } = eitherSignal(this.ending, aborting)
    await this.serverGate.whenOpen(signal).finally(release)
    if (aborting?.aborted) throw new AbortedError('the signal fired during a backup; nothing has moved')
    return !this.ending.aborted
  }

  /** Runs an operation, starting synchronously unless a snapshot or a hold is waiting. @throws why the session has ended */
  async run<Result>(operation: () => Result | Promise<Result>): Promise<Result> {
    for (;;) {
      this.ending.throwIfAborted()
      if (this.serverGate.holdsRuns) await this.serverGate.whenOpen(this.ending)
      else if (this.awaitedSnapshot) await this.queueUntil(this.awaitedSnapshot)
      else break
    }
    const entered = this.runs.enter()
    try {
      return await operation()
    } finally {
      entered[Symbol.dispose]()
    }
  }

  /** Runs an awaited move, which calls `moving` in the turn in which it changes the inventory. Until then it delays no snapshot. */
  async move<Result>(call: (moving: () => void) => Promise<Result>): Promise<Result> {
    // While an operation is in flight, the move may be a part of it.
    while (this.awaitedSnapshot && this.isIdle) await this.queueUntil(this.awaitedSnapshot)
    let unheard: Disposable | undefined
    try {
      return await call(() => {
        unheard ??= this.unobservedMoves.enter()
      })
    } finally {
      if (unheard) this.scheduler.soon(() => unheard![Symbol.dispose]())
    }
  }

  /** Calls `capture` at the first moment that allows a snapshot. The caller makes one such call at a time. */
  async whenIdle<Result>(capture: () => Result, timeoutMs: number): Promise<Result> {
    if (this.allowsSnapshot) return capture()
    let take = () => {}
    const captured = new Promise<Result>((resolve, reject) => {
      const disarm = armLimit(this.scheduler, { timeoutMs }, () => {
        // Only awaited moves are left. They wait for the disk, as the save itself would, so they cause no timeout.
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

  /**
   * Pauses new operations for a snapshot that several sessions take at once, until `resumeOperations` or for `limitMs`. It calls
   * `changed` when this session allows the snapshot, and when the time is up.
   */
  pauseOperations(limitMs: number, changed: () => void): void {
    if (this.cut) return
    const passing = new AbortController()
    const over = pause(this.scheduler, limitMs, passing.signal).then(() => {
      if (passing.signal.aborted) return
      this.cut = undefined
      changed()
    })
    this.cut = { changed, over, end: () => passing.abort() }
  }

  resumeOperations(): void {
    this.cut?.end()
    this.cut = undefined
  }

  private get awaitedSnapshot(): Promise<unknown> | undefined {
    return (this.pending ?? this.cut)?.over
  }

  private notifyIfIdle(): void {
    if (!this.allowsSnapshot) return
    this.pending?.take()
    this.cut?.changed()
  }

  /** @throws OverloadedError */
  private async queueUntil(snapshot: Promise<unknown>): Promise<void> {
    if (this.queuedCount >= MAX_QUEUED_OPERATIONS)
      throw new OverloadedError(`${MAX_QUEUED_OPERATIONS} operations are waiting for a save`)
    this.queuedCount += 1
    await snapshot
    this.queuedCount -= 1
  }
}
