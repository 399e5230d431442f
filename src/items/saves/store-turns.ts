import type { Scheduler, Timer } from '../../base/ports/environment.js'
import { onAbort } from '../../base/util/abort.js'

/** The most sessions of a node that use their stores at once, apart from those whose calls hang. */
export const MAX_STORE_TURNS = 64
/** If no turn has ended for this long while others wait, the present ones stop counting. */
const PATIENCE_MS = 1_000

/**
 * Lets the sessions of a node use their stores in turns. A shutdown saves thousands of them at once. If they all queued
 * inside the disk or a connection pool, their time limits would run there, and healthy writes would count as stalled.
 */
export class StoreTurns {
  /** The turns that count towards the limit. Each is removed when it ends or has been given up on. */
  private readonly running = new Set<object>()
  /** At most one for each session, oldest first. Each is removed when its turn begins or its signal fires. */
  private readonly waiting = new Set<() => void>()
  private timer: Timer | undefined

  constructor(private readonly scheduler: Scheduler) {}

  /** Runs `work` in its turn, synchronously if one is free. @throws what `work` throws, or the signal's reason */
  async take<Result>(work: () => Promise<Result>, signal: AbortSignal): Promise<Result> {
    const turn = {}
    if (this.running.size < MAX_STORE_TURNS) this.running.add(turn)
    else await this.waitFor(turn, signal)
    try {
      return await work()
    } finally {
      if (this.running.delete(turn)) this.admit()
    }
  }

  private waitFor(turn: object, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const begin = () => {
        unlisten()
        this.running.add(turn)
        resolve()
      }
      this.waiting.add(begin)
      const unlisten = onAbort(signal, () => {
        this.waiting.delete(begin)
        reject(signal.reason)
      })
      this.watchForHangs()
    })
  }

  private admit(): void {
    for (const begin of this.waiting) {
      if (this.running.size >= MAX_STORE_TURNS) break
      this.waiting.delete(begin)
      begin()
    }
    this.timer?.cancel()
    this.timer = undefined
    if (this.waiting.size > 0) this.watchForHangs()
  }

  /** One store that hangs must not keep the sessions of other stores waiting for its whole time limit. */
  private watchForHangs(): void {
    this.timer ??= this.scheduler.after(PATIENCE_MS, () => {
      this.running.clear()
      this.admit()
    })
  }
}
