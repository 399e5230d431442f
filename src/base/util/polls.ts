import type { Environment, Scheduler, Timer } from '../ports/environment.js'

/** Sets the timer for the next round of periodic work whose exact time does not matter. */
export function nextPoll(
  scheduler: Pick<Scheduler, 'after' | 'poll'>,
  intervalMs: number,
  task: () => void,
): Timer {
  return scheduler.poll ? scheduler.poll(intervalMs, task) : scheduler.after(intervalMs, task)
}

/** The same environment, in which polls share their timers. */
export function withSharedPolls(environment: Environment): Environment {
  const { clock, scheduler } = environment
  const polls = new SharedPolls(clock, scheduler)
  const sharing: Scheduler = {
    after: (delayMs, task) => scheduler.after(delayMs, task),
    soon: (task) => scheduler.soon(task),
    poll: (intervalMs, task) => polls.add(intervalMs, task),
  }
  // A program's own environment may be an instance of a class, whose methods a spread leaves out.
  const methods = {
    keepProcessAlive: () => environment.keepProcessAlive(),
    warn: (message: string) => environment.warn?.(message),
  }
  return { ...environment, ...methods, scheduler: sharing }
}

interface Slot {
  readonly timer: Timer
  readonly polls: Set<{ readonly task: () => void }>
}

/**
 * Runs each poll at the multiples of its interval, so that most polls coincide, and runs those from one timer. Waking the
 * thread costs more than most polls do. A first round, or one after a late round, is off by at most half an interval.
 */
class SharedPolls {
  /** By the monotonic time at which they are due. A slot is removed when it runs, or with its last poll. */
  private readonly slots = new Map<number, Slot>()

  constructor(
    private readonly clock: Environment['clock'],
    private readonly scheduler: Scheduler,
  ) {}

  add(intervalMs: number, task: () => void): Timer {
    const nowMs = this.clock.monotonicMs()
    const dueMs = (Math.round(nowMs / intervalMs) + 1) * intervalMs
    const { polls, timer } = this.slots.get(dueMs) ?? this.open(dueMs, dueMs - nowMs)
    const poll = { task }
    polls.add(poll)
    const cancel = () => {
      if (!polls.delete(poll) || polls.size > 0) return
      timer.cancel()
      this.slots.delete(dueMs)
    }
    return { cancel }
  }

  private open(dueMs: number, delayMs: number): Slot {
    const timer = this.scheduler.after(delayMs, () => {
      this.slots.delete(dueMs)
      this.run(slot)
    })
    const slot: Slot = { timer, polls: new Set() }
    this.slots.set(dueMs, slot)
    return slot
  }

  private run(slot: Slot): void {
    try {
      for (const poll of slot.polls) {
        slot.polls.delete(poll)
        poll.task()
      }
    } finally {
      // A game may survive an uncaught exception, which must not end the other polls for good.
      if (slot.polls.size > 0) this.scheduler.soon(() => this.run(slot))
    }
  }
}
