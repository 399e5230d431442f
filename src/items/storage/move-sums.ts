import { TokenBucket } from '../../base/util/token-bucket.js'
import type { Move } from '../transfers/core/transfer-run.js'

/** Moves of one kind of item by one transfer are added up for so long, and longer when there are too many sums. */
export const SUM_INTERVAL_US = 60_000_000
/** Sums that are written down in a second, whatever moves; and at once, after a rest. Each takes two lines. */
export const SUMS_PER_SECOND = 1
const SUMS_AT_ONCE = 1_000
/** Sums that are kept; beyond it the oldest is written down early. */
export const MAX_MOVE_SUMS = 16_384

/** Moves of one transfer and one kind of item, added up. */
export interface SummedMove extends Omit<Move, 'amount' | 'circles'> {
  readonly amount: bigint
}

interface Sum {
  readonly move: Move
  amount: bigint
  readonly dueUs: number
}

/**
 * Adds up what transfers move, so that a ledger records it at a bounded cost. It returns the first move at once. It
 * then returns all that follow as one sum, when their interval is over. No move is lost: what has not been returned yet
 * is in a sum.
 */
export class MoveSums {
  /** By transfer and item; the oldest first, and so the first that is due. */
  private readonly sums = new Map<string, Sum>()
  private readonly budget: TokenBucket

  constructor(nowUs: number) {
    this.budget = new TokenBucket({ perSecond: SUMS_PER_SECOND, burst: SUMS_AT_ONCE, nowUs })
  }

  get size(): number {
    return this.sums.size
  }

  /** Returns what is to be written down now. */
  add(move: Move, nowUs: number): SummedMove[] {
    const { half, item, source, sourceWorld, target, targetWorld, transferId } = move
    const key = JSON.stringify([transferId, source, sourceWorld, target, targetWorld, item, half])
    const sum = this.sums.get(key)
    if (sum) {
      sum.amount += BigInt(move.amount)
      return []
    }
    const isReported = this.budget.available(nowUs) > 0
    const amount = BigInt(move.amount)
    this.sums.set(key, { move, amount: isReported ? 0n : amount, dueUs: nowUs + SUM_INTERVAL_US })
    if (isReported) this.budget.take(1)
    const told = isReported ? [{ ...move, amount }] : []
    return this.sums.size > MAX_MOVE_SUMS ? [...told, ...this.takeOldest()] : told
  }

  /** Takes the sums whose interval is over, as many as may be written down by now. */
  due(nowUs: number): SummedMove[] {
    const due: SummedMove[] = []
    for (const [key, { amount, dueUs, move }] of this.sums) {
      if (dueUs > nowUs || (amount > 0n && this.budget.available(nowUs) <= 0)) break
      due.push(...this.takeOldest())
      if (amount === 0n) continue
      this.budget.take(1)
      // What follows is the next sum. Only after an interval without any move is a move returned at once again.
      this.sums.set(key, { move, amount: 0n, dueUs: nowUs + SUM_INTERVAL_US })
    }
    return due
  }

  /** Takes all sums. */
  all(): SummedMove[] {
    const all: SummedMove[] = []
    while (this.sums.size > 0) all.push(...this.takeOldest())
    return all
  }

  private takeOldest(): SummedMove[] {
    const [key, { amount, move }] = this.sums.entries().next().value!
    this.sums.delete(key)
    return amount > 0n ? [{ ...move, amount }] : []
  }
}
