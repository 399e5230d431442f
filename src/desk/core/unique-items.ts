import { SiloMeshError } from '../../base/model/errors.js'
import { shortName } from '../../base/model/items/component-names.js'
import { stacksWithin } from '../../base/model/items/item-contents.js'
import { parseItemKey } from '../../base/model/items/item-key.js'
import type { ItemVocabulary } from '../../base/model/items/item-search.js'
import type { ItemCompound } from '../../base/model/items/item-value.js'
import { TextCache } from '../../base/util/text-cache.js'
import { holdsItems, identityOf } from '../../saves/core/item-identity.js'
import type { Count } from './restoration.js'

/** What a player's restore needs to know of an item's text. */
export interface ItemFacts {
  /** Its id, after all renames. */
  readonly id: string
  /** What all states of this one item have in common. Undefined unless the item is unique. */
  readonly identity: string | undefined
  /** By identity, the unique items that it is or holds. */
  readonly uniques: ReadonlyMap<string, bigint>
  /** The identity, or else the id, of itself and of everything in it. */
  readonly kinds: ReadonlySet<string>
  readonly data: ItemCompound
}

/** Whether one item may be the other in another state, or may have gone into it or come out of it. */
export function mayOverlap(one: ItemFacts, other: ItemFacts): boolean {
  return [...one.kinds].some((kind) => other.kinds.has(kind))
}

/** Whether an item holds others. */
export function isBox({ kinds }: ItemFacts): boolean {
  return kinds.size > 1
}

/** By identity, how many of each unique item these items are or hold. */
export function uniquesIn(
  counts: readonly Count[],
  factsOf: (item: string) => ItemFacts,
): Map<string, bigint> {
  const totals = new Map<string, bigint>()
  for (const { amount, item } of counts)
    for (const [identity, count] of factsOf(item).uniques)
      totals.set(identity, (totals.get(identity) ?? 0n) + amount * count)
  return totals
}

/** Tells unique items by the game's `identityComponent`. Without one, no item is unique. */
export class UniqueItems {
  private readonly known = new TextCache<ItemFacts>()
  private readonly hint: string | undefined

  constructor(
    private readonly component: string | undefined,
    private readonly vocabulary: ItemVocabulary,
  ) {
    this.hint = component && shortName(component).replace(/^.*:/, '').toLowerCase()
  }

  /** A quick test of an item's text in any notation. If it is false, the item neither is nor holds a unique one. */
  mayBeIn(text: string): boolean {
    return this.hint !== undefined && text.toLowerCase().includes(this.hint)
  }

  factsOf(text: string): ItemFacts {
    return this.known.get(text) ?? this.known.set(text, this.read(text, {}))
  }

  /** Whether other items may have gone into or come out of an item between these two states. */
  differInContents(one: string, other: string): boolean {
    const [left, right] = [this.factsOf(one).data, this.factsOf(other).data]
    return holdsItems(left, right) || holdsItems(right, left)
  }

  private read(name: string, more: ItemCompound): ItemFacts {
    const { names, namespace } = this.vocabulary
    const uniques = new Map<string, bigint>()
    try {
      const parsed = parseItemKey(name, namespace)
      const id = names?.current(parsed.id) ?? parsed.id
      const data = { ...more, ...parsed.components }
      const value = this.component && identityOf(data, this.component)
      const identity = value && `${id} ${value}`
      if (identity) uniques.set(identity, 1n)
      const kinds = new Set([identity ?? id])
      for (const stack of stacksWithin(data)) {
        const inner = this.read(stack.name, stack.data)
        for (const kind of inner.kinds) kinds.add(kind)
        for (const [each, count] of inner.uniques)
          uniques.set(each, (uniques.get(each) ?? 0n) + count * stack.count)
      }
      return { id, identity, uniques, kinds, data }
    } catch (error) {
      // What only looks like a stack, or is a large item whose text is not known, has no identity.
      if (error instanceof SiloMeshError)
        return { id: name, identity: undefined, uniques, kinds: new Set([name]), data: {} }
      throw error
    }
  }
}
