import { fairShares } from '../../../simulation/checkers/fair-shares.js'

/** What one machine could have used of an item in some period, and what it got. */
export interface Claim {
  readonly wanted: number
  readonly got: number
  /** Set if it pulses or renames itself on purpose. */
  readonly isTricky?: boolean
}

/** What each rival got, as a multiple of its fair share of what all got. If nobody got anything, all have 0. */
export function relativeShares(rivals: readonly Claim[]): number[] {
  const total = sum(rivals.map(({ got }) => got))
  const fair = fairShares(
    rivals.map(({ wanted }) => wanted),
    total,
  )
  return rivals.map(({ got }, index) => (total === 0 ? 0 : got / fair[index]!))
}

/** Jain's index is 1 if all values are equal, and 1/n if one of n has everything. It is 0 here if all are 0. */
export function jainIndex(values: readonly number[]): number {
  const squares = sum(values.map((value) => value ** 2))
  return squares === 0 ? 0 : sum(values) ** 2 / (values.length * squares)
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}
