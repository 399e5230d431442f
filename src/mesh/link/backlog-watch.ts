/** The share is that of the last whole window of this length. */
export const BACKLOG_WINDOW_MS = 10_000

/** Measures for which share of the time arrived messages have waited because this server had no time left for them. */
export class BacklogWatch {
  private window = Number.NEGATIVE_INFINITY
  private behindMs = 0
  private earlierBehindMs = 0

  /** Messages have waited throughout this time. */
  wasBehind(sinceMs: number, nowMs: number): void {
    this.advance(nowMs)
    const startMs = this.window * BACKLOG_WINDOW_MS
    this.earlierBehindMs += Math.max(0, startMs - sinceMs)
    this.behindMs += nowMs - Math.max(sinceMs, startMs)
  }

  /** From 0 to 1. */
  share(nowMs: number): number {
    this.advance(nowMs)
    return Math.min(1, this.earlierBehindMs / BACKLOG_WINDOW_MS)
  }

  private advance(nowMs: number): void {
    const window = Math.floor(nowMs / BACKLOG_WINDOW_MS)
    if (window === this.window) return
    this.earlierBehindMs = window === this.window + 1 ? this.behindMs : 0
    this.behindMs = 0
    this.window = window
  }
}
