import type { Scheduler, Timer } from '../ports/environment.js'
import { nextPoll } from './polls.js'

/** Timers that end with their owner. One that outlived a stopped node would keep its whole state in memory. */
export class TimerScope implements Pick<Scheduler, 'after'> {
  /** A timer is removed when it fires or is cancelled. */
  private readonly pending = new Set<Timer>()
  isStopped = false

  constructor(private readonly scheduler: Pick<Scheduler, 'after' | 'poll'>) {}

  /** After `stop` the task never runs. */
  after(delayMs: number, task: () => void): Timer {
    return this.add(task, (run) => this.scheduler.after(delayMs, run))
  }

  /** The same for periodic work, as in `nextPoll`. */
  poll(intervalMs: number, task: () => void): Timer {
    return this.add(task, (run) => nextPoll(this.scheduler, intervalMs, run))
  }

  private add(task: () => void, setTimer: (run: () => void) => Timer): Timer {
    const timer = setTimer(() => {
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
