import type { Check } from './checks.js'
import type { Circumstance } from './circumstances.js'

/** The checks that may fail under a circumstance. */
export type Excuses = Partial<Record<Circumstance, readonly Check[]>>

const TOO_MANY: readonly Check[] = ['doubled', 'wrong-total']

/** The known holes. Each is a case in docs/reference/limits.md, and a row in docs/internals/explorer.md. */
export const EXCUSES: Excuses = {
  // Two different writes then have one sequence number, which no merge can repair.
  'unnoticed-restore': [...TOO_MANY, 'unequal', 'locked', 'undecided', 'minted'],
  // A grant that its lender has forgotten is never redirected, and keeps the borrower's retirement open.
  'diverged-copies': ['stuck'],
  'unknown-holder': TOO_MANY,
  'outdated-report': TOO_MANY,
  'claim-and-retirement': [...TOO_MANY, 'stuck'],
  'lost-takeover': TOO_MANY,
  'lost-fold': TOO_MANY,
  // The result is that of any other claim which a retirement overlooks.
  'only-newcomers': [...TOO_MANY, 'stuck'],
}

export function excuseFor(
  check: Check,
  circumstances: readonly Circumstance[],
  excuses: Excuses,
): Circumstance | undefined {
  return circumstances.find((circumstance) => excuses[circumstance]?.includes(check))
}
