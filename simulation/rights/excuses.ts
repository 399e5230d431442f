import type { ReplicaId } from '../../src/base/model/identity.js'
import type { Check } from './checks.js'
import type { Circumstance } from './circumstances.js'
import type { Mesh } from './mesh.js'
import { explainedBy } from './oversights.js'

/** The checks that may fail under a circumstance. */
export type Excuses = Partial<Record<Circumstance, readonly Check[]>>

const TOO_MANY: readonly Check[] = ['doubled', 'wrong-total']

/** The known holes. docs/internals/explorer.md has the cases and the condition of each. */
export const EXCUSES: Excuses = {
  // Two different writes then have one sequence number, which no merge can repair.
  'unnoticed-restore': [...TOO_MANY, 'unequal', 'locked', 'undecided', 'minted'],
  // A grant that its lender has forgotten is never redirected, and keeps the borrower's retirement open.
  'diverged-copies': ['stuck'],
  'unknown-holder': TOO_MANY,
  'outdated-report': TOO_MANY,
  'claim-and-retirement': [...TOO_MANY, 'stuck', 'minted'],
  'lost-reclaim': TOO_MANY,
  'lost-fold': TOO_MANY,
  // The result is that of any other claim which a retirement overlooks.
  'only-newcomers': [...TOO_MANY, 'stuck', 'minted'],
  // Only the step `recover` leads here. A second heir is a rival like a claimant.
  'lost-log': [...TOO_MANY, 'stuck', 'minted'],
}

/** A wrong count is excused only up to the amount that the holes have overlooked. */
export function excuseFor(
  check: Check,
  surplus: number | undefined,
  { books, circumstances }: Mesh,
  excuses: Excuses,
  writer?: ReplicaId,
): Circumstance | undefined {
  const holes = [...circumstances.found].filter((circumstance) => excuses[circumstance]?.includes(check))
  // A withdrawal that counts twice can leave a debt, which keeps provisional withdrawals open (W4).
  if (check === 'undecided')
    for (const { hole, repeatedWithdrawals: repeated } of circumstances.oversights)
      if (excuses[hole] && repeated && books.stock < books.sum('withdraw', repeated(books))) return hole
  if (surplus === undefined) return holes[0]
  const oversights = circumstances.oversights.filter(({ hole }) => holes.includes(hole))
  if (check === 'minted') {
    // The books follow only one of the two branches of a restored replica's writes, so they give no bound.
    if (holes.includes('unnoticed-restore')) return 'unnoticed-restore'
    let twice = 0n
    for (const { carriedTwice, hole } of oversights) {
      if (carriedTwice && writer) twice |= carriedTwice(writer)
      if (surplus <= books.sum('grant', twice)) return hole
    }
    return undefined
  }
  return Math.abs(surplus) <= explainedBy(oversights, books, surplus > 0 ? 'surplus' : 'deficit')
    ? holes[0]
    : undefined
}
