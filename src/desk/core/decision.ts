/**
 * Decides what a player's restore does with the consent that it has, and whether it needs more. An objection to one item only leaves that item
 * out. A risk that cannot be pinned on an item stops the whole restore until the owner accepts it.
 */
import { excessOf, withheldWithExcess, withoutExcess } from './excess.js'
import type { Finding, Objection, Objections } from './objections.js'
import type { Proposal } from './proposal.js'
import type { Count } from './restoration.js'
import { isBox, uniquesIn } from './unique-items.js'
import { type Division, divideChanges } from './withholding.js'

export interface Circumstances<Found extends Finding> extends Objections<Found> {
  /** Why the saves or the moves since the earlier one may be misread as a whole. */
  readonly gaps: readonly string[]
  /** Whether the present save is damaged. Nothing of it can stay then, so a change that is left out is a loss. */
  readonly replacesDamaged: boolean
}

export interface Consent {
  /** Accepts every doubt and the excess, but no unique item that somebody has. */
  readonly acceptDoubling?: boolean | undefined
  /** Accepts every objection to these items. */
  readonly acceptItems?: readonly string[] | undefined
}

export interface Decision<Found extends Finding> extends Division<Found> {
  readonly unpaid: Count[]
  /** The risks of the changes that are made, including the doubts that the owner has accepted. */
  readonly uncovered: string[]
  /** All of the proposal's excess, whether it is made or not. */
  readonly excess: Count[]
  readonly needsConsent: boolean
  /** Completes the words "this restore may double items, because", unless only `unpaid` items ask for the consent. */
  readonly concern: string | undefined
}

const EXCESS_RETURNS = 'more of some items return than the earlier save accounts for'

export function decide<Found extends Finding>(
  proposal: Proposal,
  circumstances: Circumstances<Found>,
  { acceptDoubling = false, acceptItems = [] }: Consent,
): Decision<Found> {
  const { doubts, gaps, held, replacesDamaged } = circumstances
  const accepted = new Set(acceptItems)
  const open = openObjections(circumstances, acceptDoubling)
  const excess = excessOf(proposal)
  const unaccepted = excess.filter(({ item }) => !accepted.has(item))
  // A change that has another objection is left out whole, together with its opposites.
  const cut = acceptDoubling ? [] : unaccepted.filter(({ item }) => !open.has(item))
  const division = divideChanges(withoutExcess(proposal, cut), open, accepted)
  const { made, withheld } = division
  const returned = made.filter(({ amount }) => amount > 0n)
  const unpaid = unpaidBeside(proposal, returned)

  const risks = [
    ...gaps,
    ...contentsAtRisk(proposal, division),
    ...(replacesDamaged ? lostBoxes(proposal, withheld) : []),
  ]
  const mayBeMadeOfReturned = returned.length > 0 && unpaid.some(({ item }) => proposal.matches(item))
  const ingredient = unaccepted.find(({ item }) => !held.has(item))
  const ofExcess = ingredient && riskOfLeavingOut(ingredient, made, replacesDamaged)
  const isRisky = risks.length > 0 || mayBeMadeOfReturned || ofExcess !== undefined
  const doubt = withheld.find(({ cause }) => cause === 'doubt')
  const isInDoubt = doubt !== undefined
  // A player's restore that changes nothing risks nothing, but it must not report success if only a doubt of the ledgers has kept it from acting.
  // An excess alone does not refuse, or the repetition of a player's restore that has left one out would.
  const needsConsent = replacesDamaged ? isRisky || isInDoubt : made.length > 0 ? isRisky : isInDoubt

  const acceptedDoubts = proposal.changes
    .filter(({ item }) => accepted.has(item) || !open.has(item))
    .flatMap(({ item }) => doubts.get(item)?.reason ?? [])
  const returnsExcess = excess.some(
    ({ item }) => !cut.some((each) => each.item === item) && made.some((each) => each.item === item),
  )
  const uncovered = [...new Set([...risks, ...acceptedDoubts, ...(returnsExcess ? [EXCESS_RETURNS] : [])])]
  return {
    made,
    withheld: withheldWithExcess(withheld, unaccepted, cut),
    unpaid,
    excess,
    uncovered,
    needsConsent,
    concern: risks[0] ?? ofExcess ?? acceptedDoubts[0] ?? doubt?.reason,
  }
}

/** Leaving the excess out must destroy nothing that the player has made of it. A damaged save does not show what that is. */
function riskOfLeavingOut(
  excess: Count,
  made: readonly Count[],
  replacesDamaged: boolean,
): string | undefined {
  const got = `the player has got ${excess.amount} ${excess.item} since the earlier save`
  if (replacesDamaged) return `${got}, and the damaged save does not show whether they were used up`
  const product = made.find(({ amount }) => amount < 0n)
  return product && `${got}, which may have been used up, or crafted into the ${product.item} that would go`
}

/** Consent to an item that somebody has also accepts a doubt about it, so its objection names both. */
function openObjections<Found extends Finding>(
  { doubts, held }: Objections<Found>,
  acceptDoubling: boolean,
): Map<string, Objection<Found>> {
  const open = new Map(acceptDoubling ? [] : doubts)
  for (const [item, objection] of held) {
    const doubt = doubts.get(item)
    open.set(item, doubt ? { ...objection, reason: `${objection.reason}; also, ${doubt.reason}` } : objection)
  }
  return open
}

/** A change that the owner has accepted is made although an opposite one may stay out for the sake of another box. */
function contentsAtRisk({ factsOf }: Proposal, { made, withheld }: Division<Finding>): string[] {
  const kindOf = (item: string) => factsOf(item).identity ?? factsOf(item).id
  const shareContents = (one: string, other: string) =>
    [...factsOf(one).kinds].some(
      (kind) => factsOf(other).kinds.has(kind) && (kind !== kindOf(one) || kind !== kindOf(other)),
    )
  return withheld.flatMap(({ amount, item }) => {
    const opposite = made.find((each) => each.amount * amount < 0n && shareContents(each.item, item))
    // A change that is only cut brings its contents back once.
    if (!opposite || made.some((each) => each.item === item)) return []
    return amount < 0n
      ? `the player keeps ${item}, and some of that also returns with ${opposite.item}`
      : `the player gives up ${opposite.item}, and loses what would have returned with ${item}`
  })
}

function lostBoxes({ factsOf }: Proposal, withheld: readonly Count[]): string[] {
  return withheld.flatMap(({ item }) =>
    isBox(factsOf(item)) ? `the player loses ${item} with all that is in it, since it is left out` : [],
  )
}

/** A unique item that was unpacked from one of the player's boxes is made of nothing else, and matters only if that box returns. */
function unpaidBeside({ earlier, factsOf, unpaid }: Proposal, returned: readonly Count[]): Count[] {
  const packed = uniquesIn(
    earlier.filter(({ item }) => isBox(factsOf(item))),
    factsOf,
  )
  const loose = new Set(earlier.map(({ item }) => factsOf(item).identity))
  const returning = uniquesIn(returned, factsOf)
  return unpaid.filter(({ item }) => {
    const facts = factsOf(item)
    const { identity } = facts
    const wasUnpacked =
      identity !== undefined && !isBox(facts) && packed.has(identity) && !loose.has(identity)
    return !wasUnpacked || returning.has(identity)
  })
}
