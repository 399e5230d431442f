/**
 * The *excess* of a player's restore is what would raise a kind above its amount in the earlier save, less what has been put away since. The
 * player has got that many from storages or deals, and no line tells whether they were then lost, or were used up, placed or crafted.
 */
import type { Finding, Objection } from './objections.js'
import type { Proposal } from './proposal.js'
import { type Count, difference, totalsOf } from './restoration.js'
import type { Division } from './withholding.js'

const MAY_BE_USED =
  'the player has got that many since the earlier save, and may have used up, placed or crafted them'

export function excessOf({ changes, current, earlier, putAway }: Proposal): Count[] {
  const [then, now, away] = [totalsOf(earlier), totalsOf(current), totalsOf(putAway)]
  return changes.flatMap(({ amount, item }) => {
    const had = then.get(item) ?? 0n
    const kept = had - (away.get(item) ?? 0n)
    // Putting away more than the earlier save had makes no debt.
    const least = had < 0n ? had : 0n
    const lacking = (kept > least ? kept : least) - (now.get(item) ?? 0n)
    const excess = lacking > 0n ? amount - lacking : amount
    return excess > 0n ? [{ item, amount: excess }] : []
  })
}

/** The proposal without these amounts. */
export function withoutExcess(proposal: Proposal, excess: readonly Count[]): Proposal {
  const left = totalsOf(difference(excess, proposal.changes))
  const changes = proposal.changes.flatMap(({ item }) =>
    left.has(item) ? [{ item, amount: left.get(item)! }] : [],
  )
  return { ...proposal, changes }
}

/**
 * Adds the excess to the changes that are left out. An item has one entry, and consent to it covers all its reasons.
 * @param cut the part of the `excess` that was taken off the proposal before it was divided
 */
export function withheldWithExcess<Found extends Finding>(
  withheld: Division<Found>['withheld'],
  excess: readonly Count[],
  cut: readonly Count[],
): Division<Found>['withheld'] {
  const [inExcess, cuts] = [totalsOf(excess), totalsOf(cut)]
  const objection: Objection<Found> = { cause: 'doubt', reason: MAY_BE_USED, findings: [] }
  return [
    ...withheld.map((each) =>
      inExcess.has(each.item)
        ? {
            ...each,
            amount: each.amount + (cuts.get(each.item) ?? 0n),
            reason: `${each.reason}; also, ${MAY_BE_USED}`,
          }
        : each,
    ),
    ...cut.flatMap((count) =>
      withheld.some(({ item }) => item === count.item) ? [] : [{ ...count, ...objection }],
    ),
  ]
}
