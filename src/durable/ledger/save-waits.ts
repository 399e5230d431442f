import type { Scheduler, Timer } from '../../base/ports/environment.js'

/** The longest that a save waits for its lines. Its moves are safe in the journal, and a late save is the greater risk. */
export const MAX_SAVE_WAIT_MS = 250

interface Wait {
  readonly upTo: number
  readonly over: Promise<void>
  readonly end: () => void
  readonly timer: Timer
}

/** Lets saves wait until the lines of their moves are synced (invariant G8). Lines are synced in the order in which they were queued. */
export class SaveWaits {
  private queuedLines = 0
  private syncedLines = 0
  /** Oldest first. Saves that need the same lines share one, and each is removed within `MAX_SAVE_WAIT_MS`. */
  private readonly waits: Wait[] = []
  /** Set from a write that fails or is overdue until the next one succeeds. No save waits meanwhile. */
  private isStalled = false

  constructor(
    private readonly scheduler: Scheduler,
    private readonly onOverdue: () => void,
  ) {}

  get isAwaited(): boolean {
    return this.waits.length > 0
  }

  queued(): void {
    this.queuedLines += 1
  }

  synced(lines: number): void {
    this.syncedLines += lines
    this.isStalled = false
    this.endUpTo(this.syncedLines)
  }

  stalled(): void {
    this.isStalled = true
    this.endUpTo(this.queuedLines)
  }

  /** Returns undefined if there is nothing to wait for. */
  wait(): Promise<void> | undefined {
    const upTo = this.queuedLines
    if (this.isStalled || upTo === this.syncedLines) return undefined
    const last = this.waits.at(-1)
    if (last?.upTo === upTo) return last.over
    const timer = this.scheduler.after(MAX_SAVE_WAIT_MS, () => {
      this.stalled()
      this.onOverdue()
    })
    let end!: () => void
    const over = new Promise<void>((resolve) => {
      end = resolve
    })
    this.waits.push({ upTo, over, end, timer })
    return over
  }

  private endUpTo(lines: number): void {
    while (this.waits[0] && this.waits[0].upTo <= lines) {
      const { end, timer } = this.waits.shift()!
      timer.cancel()
      end()
    }
  }
}
