import type { LedgerLine } from './entry.js'

type Kind = Pick<LedgerLine, 'type' | 'outcome'>

/** Counts the operations since the start by type and outcome, including those whose lines could not be kept. */
export class LineCounts {
  /** Every possible kind starts at 0, because a rate cannot be computed from a counter that appears late. */
  private readonly counts = {
    deposit: { durable: 0, refused: 0, restored: 0, dealt: 0, undone: 0 },
    withdraw: { durable: 0, refused: 0, restored: 0, dealt: 0, undone: 0 },
    settlement: { confirmed: 0, compensated: 0, kept: 0, parked: 0 },
  } as Record<Kind['type'], Partial<Record<Kind['outcome'], number>>>
  total = 0

  add({ outcome, type }: Kind): void {
    this.total += 1
    const ofType = this.counts[type]
    ofType[outcome] = (ofType[outcome] ?? 0) + 1
  }

  list(): { readonly type: string; readonly outcome: string; readonly count: number }[] {
    return Object.entries(this.counts).flatMap(([type, outcomes]) =>
      Object.entries(outcomes).map(([outcome, count]) => ({ type, outcome, count })),
    )
  }
}
