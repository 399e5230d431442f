import type { Scheduler, Timer } from '../../src/base/ports/environment.js'

interface Waiting {
  readonly delayMs: number
  readonly task: () => void
}

/** The timers of one driver. They fire only when a step says so, which lets a history stall each driver by itself. */
export class ManualTimers implements Scheduler {
  /** A timer is removed when it fires or is cancelled. */
  private readonly waiting = new Set<Waiting>()

  after(delayMs: number, task: () => void): Timer {
    const timer = { delayMs, task }
    this.waiting.add(timer)
    return { cancel: () => void this.waiting.delete(timer) }
  }

  soon(task: () => void): void {
    this.after(0, task)
  }

  /** Fires the timers whose delay is in this range, and returns whether there were any. */
  fire(leastMs: number, mostMs: number): boolean {
    if (this.waiting.size === 0) return false
    const due = [...this.waiting].filter(({ delayMs }) => delayMs >= leastMs && delayMs <= mostMs)
    for (const timer of due) if (this.waiting.delete(timer)) timer.task()
    return due.length > 0
  }
}
