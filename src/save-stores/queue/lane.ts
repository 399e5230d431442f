import type { Quota } from './quotas.js'
import type { Statement } from './statement.js'

const MAX_ROWS = 128
/** The most bytes in one batch, which fit into the default `max_allowed_packet` of every version of MariaDB and MySQL. */
export const MAX_BATCH_BYTES = 900_000
const MAX_GAP_MS = 100
const TRIPS_REMEMBERED = 8

/** A call that has not been answered. */
export interface PendingCall {
  readonly statement: Statement<unknown, unknown>
  readonly call: unknown
  readonly rows: readonly string[]
  readonly bytes: number
  readonly signal: AbortSignal
  /** Only calls with the same key are batched into one statement. With 'alone', the call is made by `Statement.one`. */
  batchKey: 'all' | 'alone' | symbol
  wasRejected: boolean
  resolve(result: unknown): void
  reject(error: unknown): void
}

/**
 * A queue of the calls that wait for the same connections, oldest first. Its statements are spread over the time of a
 * round trip. If they were all sent at once, each with one call, all later calls would wait for a whole trip.
 */
export class Lane {
  /** The calls that have yet to be sent. An aborted one is removed too. */
  readonly waiting = new Set<PendingCall>()
  private running = 0
  private sentMs = Number.NEGATIVE_INFINITY
  private readonly tripsMs: number[] = []

  constructor(
    private readonly quotas: readonly Quota[],
    private readonly minGapMs = 0,
  ) {}

  get isIdle(): boolean {
    return this.running === 0 && this.waiting.size === 0
  }

  /** When the next statement should be sent, or undefined if no call is waiting or no connection is free. */
  get dueMs(): number | undefined {
    const [first] = this.waiting
    if (!first || this.quotas.some(({ connections, used }) => used >= connections)) return undefined
    const isSpread = this.running > 0 && first.batchKey === 'all' && this.tripsMs.length > 0
    const connections = Math.min(...this.quotas.map((quota) => quota.connections))
    const gapMs = isSpread ? Math.min(MAX_GAP_MS, Math.min(...this.tripsMs) / connections) : 0
    return this.sentMs + Math.max(gapMs, this.minGapMs)
  }

  /** Takes the oldest call, and those that can share its statement. */
  take(nowMs: number): PendingCall[] {
    const batch: PendingCall[] = []
    const rows = new Set<string>()
    let bytes = 0
    for (const pending of this.waiting) {
      const [first] = batch
      if (first) {
        if (first.batchKey === 'alone') break
        if (pending.statement !== first.statement || pending.batchKey !== first.batchKey) continue
        if (pending.rows.some((row) => rows.has(row))) continue
        if (rows.size + pending.rows.length > MAX_ROWS || bytes + pending.bytes > MAX_BATCH_BYTES) break
      }
      this.waiting.delete(pending)
      batch.push(pending)
      bytes += pending.bytes
      for (const row of pending.rows) rows.add(row)
    }
    this.running += 1
    for (const quota of this.quotas) quota.used += 1
    this.sentMs = nowMs
    return batch
  }

  /** Lets the next statement follow at once. */
  skipGap(): void {
    this.sentMs = Number.NEGATIVE_INFINITY
  }

  ended(tripMs: number): void {
    this.running -= 1
    for (const quota of this.quotas) quota.used -= 1
    if (this.tripsMs.push(tripMs) > TRIPS_REMEMBERED) this.tripsMs.shift()
  }
}
