import type { EntryRow } from '../../../state/model/rows.js'

/** The most items tracked as circling. Any others move on without delay. */
export const MAX_CIRCLING = 65_536
/** The initial and the maximum delay for an item that has come back. The delay doubles each time. */
export const MIN_REST_US = 1_000_000
export const MAX_REST_US = 60_000_000
/** The cycle is forgotten when nothing has come back for this long. */
const FORGET_US = 2 * MAX_REST_US

/**
 * Applies exponential backoff to a cycle of transfers. When a transfer empties its source of an item that other
 * transfers will bring back, this class remembers the item. On its return the item rests, which lets a transfer that
 * leads out of the cycle take it first, and then continues as one move. A stock too large for one move keeps flowing
 * at the transfer's rate.
 */
export class CycleBackoff {
  /**
   * The kinds that other transfers bring back, until they stop circling. Beyond `MAX_CIRCLING`, further ones are moved on
   * at once.
   */
  private readonly circling = new Set<EntryRow>()
  /** The circling items that are held back now, for up to two minutes. */
  private readonly resting = new Set<EntryRow>()
  private lengthUs = MIN_REST_US
  private overUs = 0

  /** When `end` is to be called; undefined while nothing is expected to come back. */
  get endsUs(): number | undefined {
    return this.circling.size > 0 ? this.overUs : undefined
  }

  /** Records that the last of this item has moved on and is expected back. */
  expect(entry: EntryRow, nowUs: number): void {
    if (this.circling.size >= MAX_CIRCLING) return
    this.circling.add(entry)
    if (this.resting.size === 0) this.overUs = nowUs + FORGET_US
  }

  /** Whether an item in the source must rest. If so, `end` returns it once the rest is over. */
  holds(entry: EntryRow, nowUs: number): boolean {
    if (!this.circling.has(entry)) return false
    if (this.resting.size === 0) this.overUs = nowUs + this.lengthUs
    this.resting.add(entry)
    return true
  }

  forget(entry: EntryRow): void {
    this.circling.delete(entry)
    this.resting.delete(entry)
  }

  /** Ends a rest that is over. Returns the kinds that may go on. */
  end(nowUs: number): readonly EntryRow[] {
    if (this.circling.size === 0 || nowUs < this.overUs) return []
    const rested = [...this.resting]
    this.resting.clear()
    if (rested.length === 0) this.circling.clear()
    else for (const entry of rested) this.circling.delete(entry)
    this.lengthUs = rested.length === 0 ? MIN_REST_US : Math.min(MAX_REST_US, 2 * this.lengthUs)
    this.overUs = nowUs + FORGET_US
    return rested
  }
}
