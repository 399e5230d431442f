import type { Quota } from './quotas.js'
import type { Statement } from './statement.js'

const MAX_ROWS = 32
/** It fits into the default `max_allowed_packet` of every version of MariaDB and MySQL. */
export const MAX_SHARED_BYTES = 900_000
const MAX_GAP_MS = 100
const TRIPS_REMEMBERED = 8

/** A call that has not been answered. */
export interface Pending {
  readonly statement: Statement<unknown, unknown>
  readonly call: unknown
  readonly rows: readonly string[]
  readonly bytes: number
  readonly signal: AbortSignal
  /** Only calls of one party share a statement. With 'alone', the call is made by `Statement.one`. */
  party: 'all' | 'alone' | symbol
  wasRejected: boolean
  resolve(result: unknown): void
  reject(error: unknown): void
}

/**
 * Calls that wait for the same connections, oldest first. Their statements are spread over a round trip. If they left at once, each
 * with one call, all later calls would wait for a whole trip.
 */
export class Lane {
  /** Each is removed when it is sent or given up. */
  readonly waiting = new Set<Pending>()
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

  /** When the next statement should leave, if one can. */
  get dueMs(): number | undefined {
    const [first] = this.waiting
    if (!first || this.quotas.some(({ connections, used }) => used >= connections)) return undefined
    const isSpread = this.running > 0 && first.party === 'all' && this.tripsMs.length > 0
    const connections = Math.min(...this.quotas.map((quota) => quota.connections))
    const gapMs = isSpread ? Math.min(MAX_GAP_MS, Math.min(...this.tripsMs) / connections) : 0
    return this.sentMs + Math.max(gapMs, this.minGapMs)
  }

  /** Takes the oldest call, and those that can share its statement. */
  take(nowMs: number): Pending[] {
    const batch: Pending[] = []
    const rows = new Set<string>()
    let bytes = 0
    for (const pending of this.waiting) {
      const [first] = batch
      if (first) {
        if (first.party === 'alone') break
        if (pending.statement !== first.statement || pending.party !== first.party) continue
        if (pending.rows.some((row) => rows.has(row))) continue
        if (rows.size + pending.rows.length > MAX_ROWS || bytes + pending.bytes > MAX_SHARED_BYTES) break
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
