import { threadCpuMs } from './thread-time.js'

const SAMPLE_MS = 1

export interface Turns {
  readonly longestMs: number
  /** How many turns took longer than the limit. */
  readonly overLimit: number
}

/** Measures turns of the event loop in the main thread's CPU time. */
export class TurnWatch {
  private readonly timer = setInterval(() => this.sample(), SAMPLE_MS)
  private lastMs = threadCpuMs()
  private longestMs = 0
  private overLimit = 0

  constructor(private readonly limitMs: number) {}

  stop(): Turns {
    this.sample()
    clearInterval(this.timer)
    return { longestMs: this.longestMs, overLimit: this.overLimit }
  }

  private sample(): void {
    const nowMs = threadCpuMs()
    const turnMs = nowMs - this.lastMs
    this.lastMs = nowMs
    this.longestMs = Math.max(this.longestMs, turnMs)
    if (turnMs > this.limitMs) this.overLimit++
  }
}
