import { type Pacing, sortInSlices } from '../../base/util/slices.js'
import { type LedgerEntry, type LedgerGroup, type LedgerLine, type LedgerSum, playerOf } from './entry.js'

/** The most sums that one search holds in memory. Lines that would need another are left out, and the result says so. */
export const MAX_SUMS = 200_000

/** What a line adds to the deposits and withdrawals of its actor, or undefined if it moved nothing. */
export function effectOf(line: LedgerLine): Pick<LedgerSum, 'deposited' | 'withdrawn'> | undefined {
  const { amount, outcome, type, undoes } = line
  if (outcome === 'compensated') return { deposited: 0n, withdrawn: -amount }
  if (outcome !== 'durable') return undefined
  if (type === 'deposit') return { deposited: undoes ? 0n : amount, withdrawn: undoes ? -amount : 0n }
  return { deposited: undoes ? -amount : 0n, withdrawn: undoes ? 0n : amount }
}

/** Adds up ledger entries, or the sums of several ledgers. */
export class LedgerSums {
  /** How many gaps were among the entries. */
  gaps = 0
  /** Whether `MAX_SUMS` was too few. */
  isTruncated = false
  /** At most `MAX_SUMS` for one search, whose result is marked as truncated beyond that. */
  private readonly sums = new Map<string, LedgerSum>()

  constructor(private readonly groupBy: readonly LedgerGroup[]) {}

  addEntry(entry: LedgerEntry): void {
    if (entry.type === 'gap') {
      this.gaps += 1
      return
    }
    const effect = effectOf(entry)
    const { item, storage, world } = entry
    const by = this.groupBy.includes('player') ? playerOf(entry) : (entry.undoes ?? entry).by
    if (effect) this.add({ by, storage, world, item, ...effect })
  }

  add(sum: Omit<LedgerSum, 'net'>): void {
    const { item } = sum
    const by = this.groupBy.includes('by') || this.groupBy.includes('player') ? sum.by : undefined
    const { storage, world }: Partial<LedgerSum> = this.groupBy.includes('storage') ? sum : {}
    const key = `${by ?? ''}\n${storage ?? ''}\n${world ?? ''}\n${item}`
    const known = this.sums.get(key)
    if (!known && this.sums.size >= MAX_SUMS) {
      this.isTruncated = true
      return
    }
    const deposited = sum.deposited + (known?.deposited ?? 0n)
    const withdrawn = sum.withdrawn + (known?.withdrawn ?? 0n)
    this.sums.set(key, { by, storage, world, item, deposited, withdrawn, net: deposited - withdrawn })
  }

  /** The largest net deposit comes first, and the largest net withdrawal last. */
  list(pacing: Pacing): Promise<LedgerSum[]> {
    return sortInSlices(pacing, [...this.sums.values()], ({ net: left }, { net: right }) =>
      left === right ? 0 : left < right ? 1 : -1,
    )
  }
}
