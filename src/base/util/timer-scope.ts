import type { Scheduler, Timer } from '../ports/environment.js'

/** Timers that end with their owner. One that outlived a stopped node would keep its whole state in memory. */
export class TimerScope implements Pick<Scheduler, 'after'> {
  /** A timer is removed when it fires or is cancelled. */
  private readonly pending = new Set<Timer>()
  isStopped = false

  constructor(private readonly scheduler: Pick<Scheduler, 'after'>) {}

  /** After `stop` the task never runs. */
  after(delayMs: number, task: () => void): Timer {
    const timer = this.scheduler.after(delayMs, () => {
      this.pending.delete(timer)
      task()
    })
    const cancel = () => {
      this.pending.delete(timer)
      timer.cancel()
    }
    this.pending.add(timer)
    if (this.isStopped) cancel()
    return { cancel }
  }

  stop(): void {
    this.isStopped = true
    for (const timer of this.pending) timer.cancel()
    this.pending.clear()
  }
}
