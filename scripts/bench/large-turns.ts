import { closeSync, openSync, readSync } from 'node:fs'

const SAMPLE_MS = 1
const SCHEDULER_STATISTICS = '/proc/thread-self/schedstat'

export interface Turns {
  readonly longestMs: number
  /** How many turns took longer than the limit. */
  readonly overLimit: number
}

/**
 * Measures turns of the event loop in CPU time, which other processes on the machine do not lengthen. Linux gives the
 * time of the main thread. Elsewhere it is that of the process, including the collector's and the disk's threads.
 */
export class TurnWatch {
  private readonly file = process.platform === 'linux' ? openSync(SCHEDULER_STATISTICS, 'r') : undefined
  private readonly buffer = Buffer.alloc(64)
  private readonly timer = setInterval(() => this.sample(), SAMPLE_MS)
  private lastMs = this.cpuMs()
  private longestMs = 0
  private overLimit = 0

  constructor(private readonly limitMs: number) {}

  stop(): Turns {
    this.sample()
    clearInterval(this.timer)
    if (this.file !== undefined) closeSync(this.file)
    return { longestMs: this.longestMs, overLimit: this.overLimit }
  }

  private sample(): void {
    const nowMs = this.cpuMs()
    const turnMs = nowMs - this.lastMs
    this.lastMs = nowMs
    this.longestMs = Math.max(this.longestMs, turnMs)
    if (turnMs > this.limitMs) this.overLimit++
  }

  private cpuMs(): number {
    // This call also makes Linux bring the thread's statistics up to date, which otherwise lag by a timer tick.
    const { system, user } = process.cpuUsage()
    if (this.file === undefined) return (system + user) / 1e3
    const length = readSync(this.file, this.buffer, 0, this.buffer.length, 0)
    return Number.parseInt(this.buffer.toString('latin1', 0, length), 10) / 1e6
  }
}
