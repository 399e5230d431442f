/** Decides which changes of a restore are left out, so that a doubt about one item does not hold up the others. */
import type { Count } from './restoration.js'
import type { ItemFacts } from './unique-items.js'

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
 * Returns the objection to each change that is left out. An item that is withheld takes along the changes that may be other states
 * of it, or else the player would give up a box without getting the earlier one.
 */
export function withhold<Some extends Objection>(
  changes: readonly Count[],
  objections: ReadonlyMap<string, Some>,
  factsOf: FactsOf,
): Map<string, Some> {
  const withheld = new Map(
    changes.flatMap(({ item }) => (objections.has(item) ? [[item, objections.get(item)!] as const] : [])),
  )
  for (const [item, objection] of [...withheld]) {
    const { id, identity } = factsOf(item)
    const mayBeSame = (other: Count) =>
      factsOf(other.item).id === id && factsOf(other.item).identity === identity
    const states = changes.filter(mayBeSame)
    if (!states.some(({ amount }) => amount < 0n) || !states.some(({ amount }) => amount > 0n)) continue
    for (const state of states)
      if (!withheld.has(state.item))
        withheld.set(state.item, {
          ...objection,
          reason: `it may be another state of ${item}, which is left out`,
          follows: item,
        })
  }
  return withheld
}
