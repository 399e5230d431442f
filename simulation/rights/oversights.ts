import type { ReplicaId } from '../../src/base/model/identity.js'
import type { Books, Moves } from './books.js'

/** What a known hole has hidden from the server that decided. It may grow, as when a rewound replica goes on writing. */
export interface Oversight<Hole> {
  readonly hole: Hole
  readonly moves: (books: Books) => Moves
  /** A replica whose claims were hidden too. */
  readonly claimant?: ReplicaId
  /** The moves that their own replica has forgotten, so that it may confirm a withdrawal which it had compensated. */
  readonly forgottenMoves?: (books: Books) => Moves
  /** The deposits that two heirs both add. */
  readonly repeatedDeposits?: (books: Books) => Moves
  /** The withdrawals that two rival folds both subtract. */
  readonly repeatedWithdrawals?: (books: Books) => Moves
  /** The moves that a replica's cell has twice, because it has inherited both rival folds. */
  readonly carriedTwice?: (holder: ReplicaId) => Moves
}

/** The most items by which these oversights can falsify a count. A move or claim that several of them have hidden counts once. */
export function explainedBy(
  oversights: readonly Oversight<unknown>[],
  books: Books,
  error: 'surplus' | 'deficit',
): number {
  const hidden = oversights.reduce((all, { moves }) => all | moves(books), 0n)
  const ofOverdraws = books.sum('overdraw', hidden)
  const repeated = oversights.reduce((all, each) => all | (each.repeatedWithdrawals?.(books) ?? 0n), 0n)
  // The debt for items that were handed out or subtracted twice keeps every provisional withdrawal open (W4).
  // Unless the stock is negative, the check at rest has subtracted those itself.
  const undecided = books.stock < 0 ? books.sum('overdraw', ~hidden) : 0
  const forgotten = oversights.reduce((all, each) => all | (each.forgottenMoves?.(books) ?? 0n), 0n)
  const ofRefunds = books.sum('refund', forgotten)
  if (error === 'deficit')
    return (
      ofRefunds + books.sum('deposit', hidden) + books.sum('withdraw', repeated) + ofOverdraws + undecided
    )
  const claimed = books.claims
    .filter(({ by }) => oversights.some(({ claimant }) => claimant === by))
    .reduce((sum, { amount }) => sum + amount, 0)
  const addedTwice = oversights.reduce((all, each) => all | (each.repeatedDeposits?.(books) ?? 0n), 0n)
  return (
    books.sum('deposit', addedTwice) +
    books.sum('withdraw', hidden) +
    books.sum('grant', hidden) +
    books.sum('refund', hidden) +
    ofOverdraws +
    claimed
  )
}
