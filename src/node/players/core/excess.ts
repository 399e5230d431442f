/**
 * The *excess* of a restore is what would raise a kind above its amount in the earlier save. The player has got those items since,
 * from storages or deals, and no line tells whether they were then lost, or were used up, placed or crafted into something else.
 */
import type { Finding, Objection } from './objections.js'
import type { Proposal } from './proposal.js'
import { type Count, difference, totalsOf } from './restoration.js'
import type { Division } from './withholding.js'

const MAY_BE_USED = 'the earlier save had fewer, and the player may have used up, placed or crafted the rest'

export function excessOf({ changes, current, earlier }: Proposal): Count[] {
  const [then, now] = [totalsOf(earlier), totalsOf(current)]
  return changes.flatMap(({ amount, item }) => {
    const lacking = (then.get(item) ?? 0n) - (now.get(item) ?? 0n)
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
