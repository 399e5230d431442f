import type { EntryRow } from '../model/rows.js'
/** The size of the hot-key cache, shared by all namespaces of a table. */
export const MAX_RECENT_KEYS = 16_384
/** Only one in this many misses is cached, so hot keys get in quickly while a scan evicts little. */
const REMEMBERED_ONE_IN = 8
/** The hit rate is checked every `LOOKS` lookups. Below a quarter, the cache is bypassed for `PAUSE` lookups. */
const LOOKS = 4_096
const PAUSE = 32_768

/** Shared by the caches that hold nothing, which most do on a server with many storages. It is never written. */
const NO_KEYS: Record<string, EntryRow | undefined> = Object.create(null)

/** The size budget and hit statistics that the `RecentKeys` caches of one table share. */
export class RecentBudget {
  /** Incrementing the generation invalidates every cache. */
  generation = 0
  private remembered = 0
  private misses = 0
  private looks = 0
  private hits = 0
  private pause = 0

  isWorthALook(): boolean {
    if (this.pause > 0) {
      this.pause -= 1
      return false
    }
    this.looks += 1
    if (this.looks < LOOKS) return true
    if (this.hits < LOOKS / 4) this.pause = PAUSE
    this.looks = 0
    this.hits = 0
    return true
  }

  hit(): void {
    this.hits += 1
  }

  /** Counts a hit for which `isWorthALook` was not called. */
  unannouncedHit(): void {
    this.looks += 1
    this.hits += 1
  }

  get isPaused(): boolean {
    return this.pause > 0
  }

  /** Whether a key that missed should be cached. */
  mayRemember(): boolean {
    // While the cache is bypassed, the key may already be in it.
    if (this.pause > 0) return false
    this.misses += 1
    if (this.misses % REMEMBERED_ONE_IN !== 0) return false
    if (this.remembered >= MAX_RECENT_KEYS) {
      this.remembered = 0
      this.generation += 1
    }
    this.remembered += 1
    return true
  }
}

/**
 * Caches the entries of recently used keys in front of the index; caching all keys would take more memory than the
 * table itself.
 *
 * It uses a plain object rather than a `Map`, because V8 then interns the caller's string and compares no characters
 * the next time. Games take their item ids from a registry, so their deposits become 1.8 times as fast. A freshly
 * built string costs 0.1 us more.
 */
export class RecentKeys {
  private entries = NO_KEYS
  private generation = 0

  constructor(private readonly budget: RecentBudget) {}

  /** Like `get`, for callers that fall back to `get` on a miss. It is kept short so that V8 inlines it. */
  peek(key: string): EntryRow | undefined {
    const { budget } = this
    if (budget.isPaused || this.generation !== budget.generation) return undefined
    const entry = this.entries[key]
    if (entry !== undefined) budget.unannouncedHit()
    return entry
  }

  get(key: string): EntryRow | undefined {
    const { budget } = this
    if (!budget.isWorthALook()) return undefined
    if (this.generation !== budget.generation) this.begin()
    const entry = this.entries[key]
    if (entry !== undefined) budget.hit()
    return entry
  }

  /**
   * Offers an entry found in the index. `keyOf` builds a fresh string, so the cache cannot retain a larger parent
   * string.
   */
  found(entry: EntryRow, rows: { keyOf(entry: EntryRow): string }): void {
    if (!this.budget.mayRemember()) return
    if (this.generation !== this.budget.generation) this.begin()
    if (this.entries === NO_KEYS) this.entries = Object.create(null)
    this.entries[rows.keyOf(entry)] = entry
  }

  forget(key: string): void {
    if (this.entries !== NO_KEYS) delete this.entries[key]
  }

  private begin(): void {
    this.entries = NO_KEYS
    this.generation = this.budget.generation
  }
}
