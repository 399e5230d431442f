import { AbortedError, OverloadedError } from '../../base/model/errors.js'
import type { Scheduler } from '../../base/ports/environment.js'
import { eitherSignal, onAbort } from '../../base/util/abort.js'
import { armLimit, pause } from '../../base/util/deadline.js'
import { InFlight } from '../../items/gate/in-flight.js'
import type { MoveGate } from '../../items/gate/move-gate.js'

/** The most operations of one session that may wait for a snapshot to be taken. */
export const MAX_HELD_OPERATIONS = 10_000

/**
 * One session's part of the `MoveGate`. It is a readers-writer lock between the session's asynchronous operations and its snapshots.
 * Operations run concurrently, and a snapshot is taken only when none is in flight. A waiting snapshot holds back new operations,
 * because a steady stream of overlapping ones would otherwise starve it. The hold of a backup holds them back too.
 *
 * A snapshot also waits until the game has heard of each awaited move, so that it has what the game ties to that move. That
 * ends with the session, since the game then discards the inventory.
 */
export class SessionGate {
  private readonly runs: InFlight
  /** The awaited moves that have happened, and to which the game has not yet had a turn to react. */
  private readonly unheard = new InFlight(() => this.review())
  private held = 0
  private pending: { readonly take: () => void; readonly over: Promise<unknown> } | undefined
  /** A cut that waits for this session or for others. */
  private cut:
    | { readonly changed: () => void; readonly over: Promise<void>; readonly end: () => void }
    | undefined

  constructor(
    private readonly whole: MoveGate,
    private readonly scheduler: Scheduler,
    private readonly ending: AbortSignal,
  ) {
    this.runs = whole.runs.part(() => this.review())
    // The session may end within a method of its inventory, and so in the middle of a move.
    onAbort(ending, () => void Promise.resolve().then(() => this.review()))
  }

  /** Whether no `run` is in flight. */
  get isIdle(): boolean {
    return this.runs.isIdle
  }

  get allowsSnapshot(): boolean {
    return this.isIdle && (this.unheard.isIdle || this.ending.aborted)
  }

  /** Whether an awaited move has to call `outwaitHold` before it looks at the inventory. */
  get isHeld(): boolean {
    return this.whole.holdsAwaitedMoves && !this.ending.aborted
  }

  /** Waits for the end of a backup's hold, and returns whether the session is still open. @throws AbortedError */
  async outwaitHold(aborting: AbortSignal | undefined): Promise<boolean> {
    const { signal, release } = eitherSignal(this.ending, aborting)
    await this.whole.whenOpen(signal).finally(release)
    if (aborting?.aborted) throw new AbortedError('the signal fired during a backup; nothing has moved')
    return !this.ending.aborted
  }

  /** Runs an operation, starting synchronously unless a snapshot or a hold is waiting. @throws why the session has ended */
  async run<Result>(operation: () => Result | Promise<Result>): Promise<Result> {
    for (;;) {
      this.ending.throwIfAborted()
      if (this.whole.holdsRuns) await this.whole.whenOpen(this.ending)
      else if (this.awaitedSnapshot) await this.holdUntil(this.awaitedSnapshot)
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
    while (this.awaitedSnapshot && this.isIdle) await this.holdUntil(this.awaitedSnapshot)
    let unheard: Disposable | undefined
    try {
      return await call(() => {
        unheard ??= this.unheard.enter()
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

  /**
   * Holds back new operations for a snapshot that several sessions take at once, until `letPass` or for `limitMs`. It calls
   * `changed` when this session allows the snapshot, and when the time is up.
   */
  holdBack(limitMs: number, changed: () => void): void {
    if (this.cut) return
    const passing = new AbortController()
    const over = pause(this.scheduler, limitMs, passing.signal).then(() => {
      if (passing.signal.aborted) return
      this.cut = undefined
      changed()
    })
    this.cut = { changed, over, end: () => passing.abort() }
  }

  letPass(): void {
    this.cut?.end()
    this.cut = undefined
  }

  private get awaitedSnapshot(): Promise<unknown> | undefined {
    return (this.pending ?? this.cut)?.over
  }

  private review(): void {
    if (!this.allowsSnapshot) return
    this.pending?.take()
    this.cut?.changed()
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
