/** Decides which changes of a restore are left out, so that a doubt about one item does not hold up the others. */
import type { Count } from './restoration.js'
import { type ItemFacts, mayOverlap } from './unique-items.js'

/** Why a change needs the owner's consent. */
export interface Objection {
  /** 'held': somebody has the unique item. 'doubt': its amount may be wrong. */
  readonly cause: 'held' | 'doubt'
  readonly reason: string
  /** The item whose fate this one shares. */
  readonly follows?: string | undefined
}

type FactsOf = (item: string) => ItemFacts

/** By identity, how many of each unique item these items are or hold. */
export function uniquesIn(counts: readonly Count[], factsOf: FactsOf): Map<string, bigint> {
  const totals = new Map<string, bigint>()
  for (const { amount, item } of counts)
    for (const [identity, count] of factsOf(item).uniques)
      totals.set(identity, (totals.get(identity) ?? 0n) + amount * count)
  return totals
}

/**
 * By key, how much of a change would leave the player with a unique item twice. That happens if it has left the inventory outside
 * storages, and has come back through one. The state in the earlier save is the first to give way, and an accepted item never does.
 */
export function surplusOf(
  changes: readonly Count[],
  {
    accepted,
    current,
    earlier,
  }: Readonly<Record<'current' | 'earlier', readonly Count[]>> & { readonly accepted: ReadonlySet<string> },
  factsOf: FactsOf,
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
export function withhold<Some extends Objection>(
  changes: readonly Count[],
  objections: ReadonlyMap<string, Some>,
  factsOf: FactsOf,
): Map<string, Some> {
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
