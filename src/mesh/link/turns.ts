import type { Clock, Scheduler } from '../../base/ports/environment.js'
import { BacklogWatch } from './backlog-watch.js'

/** The time that all links together may spend on arrived messages in one turn of the event loop. */
export const SLICE_BUDGET_MS = 4
/**
 * After waiting for a long turn of the game, the links get this share of that wait if it is more. With a fixed budget an
 * overloaded server would receive less the busier it is, including the rights that would make its withdrawals cheap again.
 */
const SHARE_OF_WAIT = 0.2
/** The share of the budget that one link gets before the next one has its turn. */
const LINK_SHARE = 0.25

/** A task whose work can be done in slices. */
export interface SlicedTask {
  /** Works until nothing is left or the monotonic clock has reached `untilMs`; true when more is left. */
  workUntil(untilMs: number): boolean
}

/**
 * Shares the turns of the event loop fairly among links. A flood over one link delays the others by a millisecond, and
 * the game by four, or by a fifth of a turn that took longer than 20.
 */
export class Turns {
  private ready: SlicedTask[] = []
  /** At most one task for each link, removed when it has had its turn. */
  private readonly waiting = new Set<SlicedTask>()
  private scheduled = false
  private readonly backlog = new BacklogWatch()

  constructor(
    private readonly clock: Clock,
    private readonly scheduler: Scheduler,
  ) {}

  /** The share of the recent time in which turns have ended with work left. */
  get backlogShare(): number {
    return this.backlog.share(this.clock.monotonicMs())
  }

  /** The task has work. Idempotent until it has been asked to work. */
  request(task: SlicedTask): void {
    if (this.waiting.has(task)) return
    this.waiting.add(task)
    this.ready.push(task)
    this.schedule()
  }

  private schedule(): void {
    if (this.scheduled) return
    this.scheduled = true
    const sinceMs = this.clock.monotonicMs()
    this.scheduler.soon(() => this.turn(sinceMs))
  }

  private turn(sinceMs: number): void {
    this.scheduled = false
    const startMs = this.clock.monotonicMs()
    const budgetMs = Math.max(SLICE_BUDGET_MS, SHARE_OF_WAIT * (startMs - sinceMs))
    const endMs = startMs + budgetMs
    try {
      while (this.ready.length > 0) {
        const nowMs = this.clock.monotonicMs()
        if (nowMs >= endMs) {
          this.backlog.wasBehind(sinceMs, nowMs)
          break
        }
        const task = this.ready.shift()!
        this.waiting.delete(task)
        const lastOfAll = this.ready.length === 0
        if (task.workUntil(lastOfAll ? endMs : Math.min(endMs, nowMs + LINK_SHARE * budgetMs)))
          this.request(task)
      }
    } finally {
      // Reschedule even if a task threw, because the other tasks still have work.
      if (this.ready.length > 0) this.schedule()
    }
  }
}
