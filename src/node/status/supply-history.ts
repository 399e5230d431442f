import type { Quantity } from '../../state/model/rights.js'

export const HOUR_MS = 3_600_000
export const DAY_MS = 24 * HOUR_MS
const SAMPLE_EVERY_MS = 5 * 60_000

export interface SupplySample {
  /** On the monotonic clock, so that setting the wall clock changes no age. */
  readonly atMs: number
  readonly totals: ReadonlyMap<string, Quantity>
  /** The worlds whose storages the totals include. */
  readonly worlds: readonly string[]
}

/** Earlier totals: one sample for every five minutes of the last hour, and one for every hour of the last day. */
export class SupplyHistory {
  /** Oldest first. */
  private samples: SupplySample[] = []

  get size(): number {
    return this.samples.length
  }

  isDue(nowMs: number): boolean {
    return nowMs - (this.samples.at(-1)?.atMs ?? Number.NEGATIVE_INFINITY) >= SAMPLE_EVERY_MS
  }

  add(sample: SupplySample): void {
    const kept: SupplySample[] = []
    for (const each of this.samples) {
      const ageMs = sample.atMs - each.atMs
      const isHourly = each.atMs - (kept.at(-1)?.atMs ?? Number.NEGATIVE_INFINITY) >= HOUR_MS
      if (ageMs <= HOUR_MS + SAMPLE_EVERY_MS || (isHourly && ageMs <= DAY_MS + 2 * HOUR_MS)) kept.push(each)
    }
    this.samples = [...kept, sample]
  }

  /** The youngest sample that was taken by then, or else the oldest. */
  at(atMs: number): SupplySample | undefined {
    return this.samples.findLast((sample) => sample.atMs <= atMs) ?? this.samples[0]
  }
}
