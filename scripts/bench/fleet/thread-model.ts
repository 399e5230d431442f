import type { Kernel } from '../../../src/virtual/kernel/kernel.js'
import { threadCpuMs } from '../thread-time.js'

/** What a frame costs the thread in its socket and encryption, and an append in its file, which virtual servers do not pay. */
export const FRAME_MS = 0.06
export const WRITE_MS = 0.1
/** A longer event contains a collection of the heap that all virtual servers share, and counts as this. */
const LONGEST_EVENT_MS = 15

/** Charges this thread's CPU time to the virtual servers whose events take it. A reading costs a system call, so few are timed. */
export class ThreadMeter implements Disposable {
  /** By the number of a timed server. */
  readonly cpuMs: Map<number, number>
  private current: number | undefined
  private sinceMs = 0

  constructor(
    private readonly kernel: Kernel,
    timed: readonly number[],
  ) {
    this.cpuMs = new Map(timed.map((server) => [server, 0]))
    kernel.onOwner = (owner) => this.switchTo(owner?.server)
  }

  /** Leaves out work that a real server does in the thread pool. */
  offThread<Result>(work: () => Result): Result {
    const { current } = this
    this.switchTo(undefined)
    const result = work()
    this.switchTo(current)
    return result
  }

  [Symbol.dispose](): void {
    this.switchTo(undefined)
    this.kernel.onOwner = undefined
  }

  private switchTo(server: number | undefined): void {
    const next = server !== undefined && this.cpuMs.has(server) ? server : undefined
    if (next === this.current) return
    const nowMs = threadCpuMs()
    if (this.current !== undefined)
      this.cpuMs.set(
        this.current,
        this.cpuMs.get(this.current)! + Math.min(LONGEST_EVENT_MS, nowMs - this.sinceMs),
      )
    this.current = next
    this.sinceMs = nowMs
  }
}
