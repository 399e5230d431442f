/**
 * Which of the older packs a new one takes in. Each pack that stays is more than `growth` times as large as all those above
 * it together, so their number is logarithmic, and so is the number of times that a cell is copied.
 */

/** A packing in a hurry may write three times what has changed, or this much, which takes a fraction of a second. */
const HURRIED_BYTES = 2 * 1024 * 1024
const HURRIED_FACTOR = 3
/** Only stops can pile up so many packs. The next packing then merges them all. */
export const MAX_PACKS = 64

/** The bytes of a pack's blocks, as they will be once the new pack lies on top. */
export interface Weight {
  readonly present: number
  readonly hidden: number
}

export interface MergeRequest {
  readonly growth: number
  /** The most packs that may stay, counted from the oldest. The others are faulty or wasteful. */
  readonly keepsAtMost: number
  /** Whether merges that take long are left to a later packing. */
  readonly isHurried: boolean
}

export interface MergePlan {
  /** How many of the oldest packs stay below the new one. */
  readonly kept: number
  /** Whether a packing in a hurry should not wait for this one to end. */
  readonly isLong: boolean
}

/** Plans a pack whose changed storages take `bytes`, on top of packs of these weights, oldest first. */
export function planMerge(weights: readonly Weight[], bytes: number, request: MergeRequest): MergePlan {
  const keptWithin = (mostBytes: number): number => {
    let kept = weights.length
    let above = bytes
    for (let level = weights.length - 1; level >= 0; level--) {
      const { hidden, present } = weights[level]!
      const isDue = present <= request.growth * Math.max(above, hidden)
      above += present
      if (isDue && above <= mostBytes) kept = level
    }
    return kept
  }
  const hurried = keptWithin(Math.max(HURRIED_BYTES, HURRIED_FACTOR * bytes))
  const due = request.isHurried ? hurried : keptWithin(Number.POSITIVE_INFINITY)
  const kept = weights.length >= MAX_PACKS ? 0 : Math.min(due, request.keepsAtMost)
  return { kept, isLong: !request.isHurried && kept < hurried }
}
