/** Finds the changes of a player's restore that may double an item: somebody has it already, or its amount rests on a guess. */
import type { Proposal } from './proposal.js'
import { mayOverlap, uniquesIn } from './unique-items.js'

/** The most places that one objection names. */
export const MAX_NAMED = 10

/** A place that has a unique item. */
export interface Finding {
  /** Completes the words "it is now", and tells the place from all others. */
  readonly where: string
}

/** Why a change needs the owner's consent. */
export interface Objection<Found extends Finding = Finding> {
  /** 'held': somebody has the unique item. 'doubt': its amount may be wrong. */
  readonly cause: 'held' | 'doubt'
  readonly reason: string
  readonly findings: readonly Found[]
  /** The item whose fate this one shares. */
  readonly follows?: string | undefined
}

/** By key, the objections to the changes of a proposal. An item may have one of each cause. */
export interface Objections<Found extends Finding = Finding> {
  readonly held: ReadonlyMap<string, Objection<Found>>
  readonly doubts: ReadonlyMap<string, Objection<Found>>
}

/** The identities of the unique items of which the player would end with more than now. */
export function returningUniques({ changes, factsOf }: Proposal): string[] {
  return [...uniquesIn(changes, factsOf)].flatMap(([identity, amount]) => (amount > 0n ? identity : []))
}

/**
 * @param found by identity, the places that have one of `returningUniques`
 * @param guesses by key, why the ledgers may give a wrong amount for an item
 */
export function objectionsTo<Found extends Finding>(
  proposal: Proposal,
  found: ReadonlyMap<string, readonly Found[]>,
  guesses: ReadonlyMap<string, string>,
): Objections<Found> {
  return { held: heldItems(proposal, found), doubts: doubtedItems(proposal, guesses) }
}

function heldItems<Found extends Finding>(
  { changes, factsOf }: Proposal,
  found: ReadonlyMap<string, readonly Found[]>,
): Map<string, Objection<Found>> {
  const held = new Map<string, Objection<Found>>()
  for (const { amount, item } of changes) {
    if (amount < 0n) continue
    const { identity, uniques } = factsOf(item)
    const all = [...uniques.keys()].flatMap((each) => found.get(each) ?? [])
    const findings = [...new Map(all.map((finding) => [finding.where, finding])).values()].slice(0, MAX_NAMED)
    if (findings.length === 0) continue
    const subject = identity !== undefined && found.get(identity)?.length ? 'it' : 'an item in it'
    const reason = `${subject} is now ${findings.map(({ where }) => where).join(', and ')}`
    held.set(item, { cause: 'held', reason, findings })
  }
  return held
}

function doubtedItems(
  { changes, factsOf, kept }: Proposal,
  guesses: ReadonlyMap<string, string>,
): Map<string, Objection<never>> {
  const reasons = new Map<string, string>()
  for (const { item } of changes) {
    const other = kept.find((each) => mayOverlap(factsOf(each.item), factsOf(item)))
    if (other) reasons.set(item, `the player keeps ${other.item}, which may be or hold the same item`)
  }
  for (const [item, reason] of guesses) reasons.set(item, reason)
  // A move of a worn item decides whether its earlier state returns.
  for (const [item, reason] of [...reasons]) {
    const { identity } = factsOf(item)
    for (const change of identity ? changes : [])
      if (factsOf(change.item).identity === identity) reasons.set(change.item, reason)
  }
  return new Map([...reasons].map(([item, reason]) => [item, { cause: 'doubt', reason, findings: [] }]))
}
