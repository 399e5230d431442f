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
  /** The same for those that let all others go first. */
  private readonly yielding = new Set<() => void>()
  private isStopping = false
  private timer: Timer | undefined

  constructor(private readonly scheduler: Scheduler) {}

  /** From now on players go first, since only they have to wait for this server if their last save is missing. So do their cuts. */
  preferPlayers(): void {
    this.isStopping = true
  }

  /** Runs `work` in its turn, synchronously if one is free. @throws what `work` throws, or the signal's reason */
  async take<Result>(
    work: () => Promise<Result>,
    signal: AbortSignal,
    { isLastOfWorld = false } = {},
  ): Promise<Result> {
    const turn = {}
    if (this.running.size < MAX_STORE_TURNS) this.running.add(turn)
    else await this.waitFor(turn, isLastOfWorld && this.isStopping ? this.yielding : this.waiting, signal)
    try {
      return await work()
    } finally {
      if (this.running.delete(turn)) this.admit()
    }
  }

  private waitFor(turn: object, queue: Set<() => void>, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const begin = () => {
        unlisten()
        this.running.add(turn)
        resolve()
      }
      queue.add(begin)
      const unlisten = onAbort(signal, () => {
        queue.delete(begin)
        reject(signal.reason)
      })
      this.watchForHangs()
    })
  }

  private admit(): void {
    for (const queue of [this.waiting, this.yielding])
      for (const begin of queue) {
        if (this.running.size >= MAX_STORE_TURNS) break
        queue.delete(begin)
        begin()
      }
    this.timer?.cancel()
    this.timer = undefined
    if (this.waiting.size + this.yielding.size > 0) this.watchForHangs()
  }

  /** One store that hangs must not keep the sessions of other stores waiting for its whole time limit. */
  private watchForHangs(): void {
    this.timer ??= this.scheduler.after(PATIENCE_MS, () => {
      this.running.clear()
      this.admit()
    })
  }
}
