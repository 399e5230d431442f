import { SiloMeshError } from '../../../base/model/errors.js'
import { shortName } from '../../../base/model/items/component-names.js'
import { stacksWithin } from '../../../base/model/items/item-contents.js'
import { parseItemKey } from '../../../base/model/items/item-key.js'
import type { ItemVocabulary } from '../../../base/model/items/item-search.js'
import type { ItemCompound } from '../../../base/model/items/item-value.js'
import { TextCache } from '../../../base/util/text-cache.js'
import { holdsItems, identityOf } from '../../../items/saves/core/item-identity.js'

/** What a restore needs to know of an item's text. */
export interface ItemFacts {
  /** Its id, after all renames. */
  readonly id: string
  /** What all states of this one item have in common. Undefined unless the item is unique. */
  readonly identity: string | undefined
  /** By identity, the unique items that it is or holds. */
  readonly uniques: ReadonlyMap<string, bigint>
  readonly data: ItemCompound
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
      for (const stack of stacksWithin(data))
        for (const [inner, count] of this.read(stack.name, stack.data).uniques)
          uniques.set(inner, (uniques.get(inner) ?? 0n) + count * stack.count)
      return { id, identity, uniques, data }
    } catch (error) {
      // What only looks like a stack, or is a large item whose text is not known, has no identity.
      if (error instanceof SiloMeshError) return { id: name, identity: undefined, uniques, data: {} }
      throw error
    }
  }
}
