import type { Expiry } from './commands.js'
import type { Lease } from './leases.js'

/**
 * Finds, on the leader, the leases that were not renewed within their TTL. The caller reports the elapsed time. This
 * class ends no lease itself: the leader proposes `expire-leases`, and the log decides. A new leader restarts every
 * TTL, so a lease may live longer than promised but never shorter.
 */
export class LeaseExpiry {
  /** One for each lease, removed with it. */
  readonly #watched = new Map<number, { renewals: number; remainingMs: number }>()

  /** Restarts every TTL after a change of leadership. */
  reset(): void {
    this.#watched.clear()
  }

  /**
   * `elapsedMs` of monotonic time have passed and `leases` are what is applied now. Returns at most `limit`
   * overdue ones; they are returned again after `RETRY_MS`, should the proposal get lost.
   */
  elapse(elapsedMs: number, leases: readonly Lease[], limit: number): Expiry[] {
    const overdue: Expiry[] = []
    const alive = new Set<number>()
    for (const { id, ttlMs, renewals } of leases) {
      alive.add(id)
      const watched = this.#watched.get(id)
      if (watched === undefined || watched.renewals !== renewals) {
        this.#watched.set(id, { renewals, remainingMs: ttlMs })
        continue
      }
      watched.remainingMs -= elapsedMs
      if (watched.remainingMs > 0 || overdue.length >= limit) continue
      overdue.push({ lease: id, renewals })
      watched.remainingMs = Math.min(ttlMs, RETRY_MS)
    }
    for (const id of this.#watched.keys()) if (!alive.has(id)) this.#watched.delete(id)
    return overdue
  }
}

/** The delay before an expiry is proposed again, in case the proposal was lost. */
const RETRY_MS = 1000
