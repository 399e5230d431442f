/** Decides which changes of a player's restore are left out, so that an objection to one item does not hold up the others. */
import type { Finding, Objection } from './objections.js'
import type { Proposal } from './proposal.js'
import type { Count } from './restoration.js'
import { mayOverlap, uniquesIn } from './unique-items.js'

export interface Division<Found extends Finding> {
  readonly made: Count[]
  readonly withheld: (Count & Objection<Found>)[]
}

const RETURNS_ONCE: Objection<never> = {
  cause: 'held',
  reason: 'the player has taken it from a storage since, and gets it back only once',
  findings: [],
}

/** Divides the changes into those that the player's restore makes and those that it leaves out. An `accepted` one is always made. */
export function divideChanges<Found extends Finding>(
  proposal: Proposal,
  objections: ReadonlyMap<string, Objection<Found>>,
  accepted: ReadonlySet<string>,
): Division<Found> {
  const { changes } = proposal
  const unaccepted = changes.filter(({ item }) => !accepted.has(item))
  // What is left out anyway is no reason to cut another state of the same item.
  const leftAnyway = withOpposites(proposal, unaccepted, objections)
  const surplus = surplusOf(
    proposal,
    changes.filter(({ item }) => !leftAnyway.has(item)),
    accepted,
  )
  const cutWhole = changes.flatMap(({ amount, item }) =>
    surplus.get(item) === amount ? [[item, RETURNS_ONCE] as const] : [],
  )
  const left = withOpposites(proposal, unaccepted, new Map([...cutWhole, ...objections]))
  const division: Division<Found> = { made: [], withheld: [] }
  for (const { amount, item } of changes) {
    const cut = left.has(item) ? amount : (surplus.get(item) ?? 0n)
    if (cut !== amount) division.made.push({ item, amount: amount - cut })
    if (cut !== 0n) division.withheld.push({ item, amount: cut, ...(left.get(item) ?? RETURNS_ONCE) })
  }
  return division
}

/**
 * By key, how much of a change would leave the player with a unique item twice. That happens if it has left the inventory outside
 * storages, and has come back through one. The state in the earlier save is the first to give way, and an accepted item never does.
 */
function surplusOf(
  { current, earlier, factsOf }: Proposal,
  changes: readonly Count[],
  accepted: ReadonlySet<string>,
): Map<string, bigint> {
  const before = [uniquesIn(earlier, factsOf), uniquesIn(current, factsOf)]
  const after = uniquesIn([...current, ...changes], factsOf)
  const excessOf = (identity: string) =>
    after.get(identity)! -
    before.reduce((most, counts) => ((counts.get(identity) ?? 0n) > most ? counts.get(identity)! : most), 1n)
  const isEarlier = ({ item }: Count) => Number(earlier.some((each) => each.item === item))
  const surplus = new Map<string, bigint>()
  for (const { amount, item } of changes.toSorted((one, other) => isEarlier(other) - isEarlier(one))) {
    const { uniques } = factsOf(item)
    let cut = 0n
    for (const identity of uniques.keys()) if (excessOf(identity) > cut) cut = excessOf(identity)
    if (cut > amount) cut = amount
    if (cut <= 0n || accepted.has(item)) continue
    surplus.set(item, cut)
    for (const [identity, count] of uniques) after.set(identity, after.get(identity)! - cut * count)
  }
  // The cut of a box may have made room for an item that was cut before it.
  for (const [item, cut] of surplus) {
    const { uniques } = factsOf(item)
    if ([...uniques].some(([identity, count]) => excessOf(identity) + cut * count > 0n)) continue
    surplus.delete(item)
    for (const [identity, count] of uniques) after.set(identity, after.get(identity)! + cut * count)
  }
  return surplus
}

/**
 * Returns the objection to each change that is left out. A change that is withheld takes along the opposite ones that may concern the
 * same things. Otherwise the player would give up a box without getting the earlier one, or get back what is still in the present one.
 */
function withOpposites<Found extends Finding>(
  { factsOf }: Proposal,
  changes: readonly Count[],
  objections: ReadonlyMap<string, Objection<Found>>,
): Map<string, Objection<Found>> {
  const withheld = new Map(
    changes.flatMap(({ item }) => (objections.has(item) ? [[item, objections.get(item)!] as const] : [])),
  )
  const returns = new Map(changes.map(({ amount, item }) => [item, amount > 0n]))
  // The loop also visits the entries that it adds.
  for (const [item, objection] of withheld) {
    const follows = objection.follows ?? item
    for (const [other, isReturn] of returns)
      if (isReturn !== returns.get(item) && !withheld.has(other) && mayOverlap(factsOf(item), factsOf(other)))
        withheld.set(other, { ...objection, reason: `it goes with ${follows}, which is left out`, follows })
  }
  return withheld
}
