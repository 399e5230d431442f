import { TokenBucket } from '../../base/util/token-bucket.js'
import type { Move } from '../transfers/core/transfer-run.js'

/** How long a transfer's moves of one item are aggregated. The interval stretches when many sums are due. */
export const SUM_INTERVAL_US = 60_000_000
/** The sustained rate and the burst size at which sums are written to the ledger. Each sum takes two lines. */
export const SUMS_PER_SECOND = 1
const SUMS_AT_ONCE = 1_000
/** The most sums kept in memory. Beyond this limit the oldest is written early. */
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
 * Aggregates transfer moves so that recording them in the ledger has a bounded cost. The first move is returned
 * immediately, and later ones are returned as one sum at the end of the interval. No move is dropped: each has
 * either been returned or is part of a sum.
 */
export class MoveSums {
  /**
   * The sums by transfer and item, in insertion order, which is also the order in which they fall due. Beyond
   * `MAX_MOVE_SUMS`, the oldest is written early.
   */
  private readonly sums = new Map<string, Sum>()
  private readonly budget: TokenBucket

  constructor(nowUs: number) {
    this.budget = new TokenBucket({ perSecond: SUMS_PER_SECOND, burst: SUMS_AT_ONCE, nowUs })
  }

  get size(): number {
    return this.sums.size
  }

  /** Adds a move and returns the moves to record now. */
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

  /** Removes and returns the sums whose interval has ended, as far as the rate limit allows. */
  due(nowUs: number): SummedMove[] {
    const due: SummedMove[] = []
    for (const [key, { amount, dueUs, move }] of this.sums) {
      if (dueUs > nowUs || (amount > 0n && this.budget.available(nowUs) <= 0)) break
      due.push(...this.takeOldest())
      if (amount === 0n) continue
      this.budget.take(1)
      // Start the next sum. A move is returned immediately again only after a whole interval without moves.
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
