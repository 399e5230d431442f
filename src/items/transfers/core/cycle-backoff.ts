import type { EntryRow } from '../../../state/model/rows.js'

/** Kinds of items that are known to come back. What comes beyond it is moved on at once. */
export const MAX_CIRCLING = 65_536
/** How long what has come back waits at first; twice as long each time, up to the most. */
export const MIN_REST_US = 1_000_000
export const MAX_REST_US = 60_000_000
/** When nothing has come back for so long, nothing is expected to. */
const FORGET_US = 2 * MAX_REST_US

/**
 * Slows down a cycle of transfers. When the last piece of a kind of item has moved on, and other transfers lead that
 * kind back, this class remembers the kind. When the kind comes back it rests, so a transfer that leads out of the
 * cycle gets it first. After the rest it goes on as one move. A stock that is larger than what the transfer may move at
 * once goes on at the transfer's rate.
 */
export class CycleBackoff {
  private readonly circling = new Set<EntryRow>()
  private readonly resting = new Set<EntryRow>()
  private lengthUs = MIN_REST_US
  private overUs = 0

  /** When `end` is to be called; undefined while nothing is expected to come back. */
  get endsUs(): number | undefined {
    return this.circling.size > 0 ? this.overUs : undefined
  }

  /** The last piece of that kind was moved on, and will come back. */
  expect(entry: EntryRow, nowUs: number): void {
    if (this.circling.size >= MAX_CIRCLING) return
    this.circling.add(entry)
    if (this.resting.size === 0) this.overUs = nowUs + FORGET_US
  }

  /** Whether that kind, which is there, is to rest. `end` returns it when it is over. */
  holds(entry: EntryRow, nowUs: number): boolean {
    if (!this.circling.has(entry)) return false
    if (this.resting.size === 0) this.overUs = nowUs + this.lengthUs
    this.resting.add(entry)
    return true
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
