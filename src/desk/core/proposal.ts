/** The changes that restoring a player would make if nobody else had that player's items, and the ledgers left no doubt. */
import { type Count, restoration } from './restoration.js'
import type { ItemFacts } from './unique-items.js'

/** What a player's restore knows of items, by their keys. */
export interface ItemKnowledge {
  factsOf(item: string): ItemFacts
  differInContents(one: string, other: string): boolean
  /** False for a large item whose text no server has any more, so that it cannot be given to a player. */
  hasText(item: string): boolean
}

export interface Inventories {
  readonly earlier: readonly Count[]
  readonly current: readonly Count[]
  /** What has come out of storages since the earlier save. What has gone into them is negative. */
  readonly taken: readonly Count[]
  /** What has left the player for good through those moves, whatever they have brought besides. See `PutAway`. */
  readonly putAway: readonly Count[]
  /** The items whose amount in one of the two saves is no whole number. */
  readonly uncounted: readonly string[]
}

export interface Proposal extends Pick<Inventories, 'current' | 'earlier' | 'putAway'> {
  /** What the player would get, or with a negative amount give up. */
  readonly changes: readonly Count[]
  /** What a full restore would take away, and one that is limited to a pattern lets the player keep. */
  readonly kept: readonly Count[]
  /** What has gone into storages although the earlier inventory lacks it. */
  readonly unpaid: readonly Count[]
  /** The items that stay as they are, because their amount or their text is not known. */
  readonly skipped: readonly string[]
  /** Whether the player's restore concerns an item. Without a pattern it concerns all. */
  matches(item: string): boolean
  factsOf(item: string): ItemFacts
}

/** A player's restore with a `pattern` returns only the matching items, and takes nothing away. */
export function propose(
  inventories: Inventories,
  { differInContents, factsOf, hasText }: ItemKnowledge,
  pattern?: (item: string) => boolean,
): Proposal {
  const { current, earlier, putAway, uncounted } = inventories
  const states = { identityOf: (item: string) => factsOf(item).identity, differInContents }
  const full = restoration({ ...inventories, states })
  const wanted = pattern
    ? full.changes.filter(({ amount, item }) => amount > 0n && pattern(item))
    : full.changes
  const skipped = new Set([...uncounted, ...wanted.flatMap(({ item }) => (hasText(item) ? [] : item))])
  return {
    earlier,
    current,
    putAway,
    changes: wanted.filter(({ item }) => !skipped.has(item)),
    kept: pattern ? full.changes.filter(({ amount }) => amount < 0n) : [],
    unpaid: full.unpaid,
    skipped: [...skipped],
    matches: pattern ?? (() => true),
    factsOf,
  }
}
