import type { EntryRow } from '../../../../state/model/rows.js'

/** The entries to which this server has lately added items. A row that has been reused meanwhile only costs a needless message. */
export class RecentDeposits {
  /** Each holds the entries of one period, so an entry is remembered for one or two of them. */
  private present = new Set<EntryRow>()
  private earlier = new Set<EntryRow>()
  private periodEndsMs = Number.NEGATIVE_INFINITY

  constructor(private readonly periodMs: number) {}

  /** Call it before `add` and `has`. */
  advance(nowMs: number): void {
    if (nowMs < this.periodEndsMs) return
    this.earlier = nowMs < this.periodEndsMs + this.periodMs ? this.present : new Set()
    this.present = new Set()
    this.periodEndsMs = nowMs + this.periodMs
  }

  add(entry: EntryRow): void {
    this.present.add(entry)
  }

  has(entry: EntryRow): boolean {
    return this.present.has(entry) || this.earlier.has(entry)
  }
}
