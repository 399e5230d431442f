import type { EntryRow } from '../../../state/model/rows.js'

/** The most items tracked as circling. Any others move on without delay. */
export const MAX_CIRCLING = 65_536
/** The initial and the maximum delay for an item that has come back. The delay doubles each time. */
export const MIN_REST_US = 1_000_000
export const MAX_REST_US = 60_000_000
/** The delay begins again at its minimum when nothing has come back for this long. */
const QUIET_US = 2 * MAX_REST_US
/** An item that has not come back for this long has left the cycle. It may rest in each of the other storages on its way. */
const GONE_US = 60 * MAX_REST_US

/**
 * Applies exponential backoff to a cycle of transfers. When a transfer empties its source of an item that other
 * transfers will bring back, this class remembers the item. On its return the item rests, which lets a transfer that
 * leads out of the cycle take it first, and then continues as one move. A stock too large for one move keeps flowing
 * at the transfer's rate.
 */
export class CycleBackoff {
  /**
   * The kinds that other transfers will bring back, each with the time at which it left, oldest first. They go by their keys,
   * because the row of an item may be collected while the item is away. A kind stays until it has returned, or for
   * `GONE_US`. At `MAX_CIRCLING`, those that have been away for long make room, and further ones are moved on at once.
   */
  private readonly expected = new Map<string, number>()
  /** The keys of the items that have returned and are held back now, for up to a minute. */
  private readonly resting = new Map<EntryRow, string>()
  private lengthUs = MIN_REST_US
  private overUs: number | undefined

  /** When `end` is to be called; undefined while nothing rests or has left lately. */
  get endsUs(): number | undefined {
    return this.overUs
  }

  /** Records that the last of this item has moved on and is expected back. */
  expect(item: string, nowUs: number): void {
    if (this.expected.size >= MAX_CIRCLING) this.forgetBefore(nowUs - QUIET_US)
    if (this.expected.size >= MAX_CIRCLING) return
    // Deleting it first keeps the oldest in front.
    this.expected.delete(item)
    this.expected.set(item, nowUs)
    if (this.resting.size === 0) this.overUs = nowUs + QUIET_US
  }

  expects(item: string): boolean {
    return this.expected.has(item)
  }

  /** Lets an item rest that has come back. `end` returns it once the rest is over. */
  hold(entry: EntryRow, item: string, nowUs: number): void {
    if (this.resting.size === 0) this.overUs = nowUs + this.lengthUs
    this.resting.set(entry, item)
  }

  /** An entry of the source is about to lose its row. */
  forget(entry: EntryRow): void {
    this.resting.delete(entry)
  }

  /** Ends a rest that is over. Returns the kinds that may go on. */
  end(nowUs: number): readonly EntryRow[] {
    this.forgetBefore(nowUs - GONE_US)
    if (this.overUs === undefined || nowUs < this.overUs) return []
    const rested = [...this.resting.keys()]
    for (const item of this.resting.values()) this.expected.delete(item)
    this.resting.clear()
    const isQuiet = rested.length === 0
    this.lengthUs = isQuiet ? MIN_REST_US : Math.min(MAX_REST_US, 2 * this.lengthUs)
    this.overUs = isQuiet || this.expected.size === 0 ? undefined : nowUs + QUIET_US
    return rested
  }

  private forgetBefore(atUs: number): void {
    for (const [item, leftUs] of this.expected) {
      if (leftUs >= atUs) return
      this.expected.delete(item)
    }
  }
}
