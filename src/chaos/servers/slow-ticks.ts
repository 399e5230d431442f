import type { Scheduler, Timer } from '../../base/ports/environment.js'

/** Five ticks a second. */
const BLOCKED_MS = 180
const FREE_MS = 20

/** A game whose ticks leave the event loop little time. It sleeps, so that the other servers keep their cores. */
export class SlowTicks {
  private timer: Timer | undefined
  private ticks = 0
  private readonly never = new Int32Array(new SharedArrayBuffer(4))

  constructor(private readonly scheduler: Scheduler) {}

  /** Returns the slow ticks since the last call. */
  set(isSlow: boolean): number {
    const { ticks } = this
    this.ticks = 0
    this.timer?.cancel()
    if (isSlow) this.next()
    return ticks
  }

  private next(): void {
    this.timer = this.scheduler.after(FREE_MS, () => {
      Atomics.wait(this.never, 0, 0, BLOCKED_MS)
      this.ticks += 1
      this.next()
    })
  }
}
