import { TextCache } from '../../util/text-cache.js'
import { InvalidArgumentError, SiloMeshError } from '../errors.js'
import { shortName } from './component-names.js'
import { numberOf, stacksWithin } from './item-contents.js'
import { DEFAULT_NAMESPACE, matchesIdPattern, unquotedItemId } from './item-id.js'
import { type DefinitionLookup, MAX_ITEM_KEY_LENGTH, parseItemKey, prepareItem } from './item-key.js'
import { type ItemNames, idOfKey, RenamedIds } from './item-names.js'
import { printCompound } from './item-printer.js'
import type { ItemCompound, ItemValue } from './item-value.js'
import { definitionHash } from './large-item.js'
import { isCompound } from './nbt-type.js'

const WILDCARD_ID = /^[\w.:/-]*\*[\w.:/*-]*/
/** Stands for an id with wildcards while the rest of a pattern is parsed. */
const ANY_ID = 'any:item'

/** How a node reads item names. */
export interface ItemVocabulary {
  readonly namespace?: string | undefined
  readonly names?: ItemNames | undefined
  readonly definitionOf?: DefinitionLookup | undefined
}

/**
 * Finds items by a pattern: an id, in which `*` stands for any characters, and optionally a part of their data, as in
 * `diamond_sword[custom_data={serial:17}]` or `*{serial:17}`. It also finds them inside other items.
 */
export class ItemSearch {
  /** The pattern with its namespace, which every server reads alike. */
  readonly pattern: string
  private readonly id: string
  private readonly data: ItemCompound
  private readonly isWildcard: boolean
  /** In lower case. Any text of a match has one of these names, which spares most texts from being parsed. */
  private readonly hints: readonly string[]
  private readonly names: ItemNames
  private readonly counts = new TextCache<bigint>()

  /** @throws InvalidArgumentError, DefinitionMissingError */
  constructor(
    pattern: string,
    private readonly vocabulary: ItemVocabulary = {},
  ) {
    if (typeof pattern !== 'string')
      throw new InvalidArgumentError("an item pattern such as 'diamond' or '*{serial:17}' expected")
    const { definitionOf, names = new RenamedIds(), namespace = DEFAULT_NAMESPACE } = vocabulary
    const [wildcard] = WILDCARD_ID.exec(pattern) ?? []
    const item = prepareItem(
      wildcard ? ANY_ID + pattern.slice(wildcard.length) : pattern,
      namespace,
      definitionOf,
    )
    const hasNamespace = wildcard?.startsWith('*') || wildcard?.includes(':')
    this.names = names
    this.isWildcard = wildcard !== undefined
    this.id = wildcard ? (hasNamespace ? wildcard : `${namespace}:${wildcard}`) : names.current(item.id)
    this.data = item.components
    this.pattern = this.id + item.text.slice(item.id.length)
    if (this.pattern.length > MAX_ITEM_KEY_LENGTH)
      throw new InvalidArgumentError(
        `an item pattern has at most ${MAX_ITEM_KEY_LENGTH} characters; give only a part of the item's data`,
      )
    const spelt = wildcard ? Object.keys(this.data).slice(0, 1) : [this.id, ...names.former(this.id)]
    this.hints = spelt.map((name) => /[\w./-]*(?="?$)/.exec(name)![0].toLowerCase())
  }

  /** A quick test of an item in any notation. If it is false, `countIn` is 0. */
  mayBeIn(item: string): boolean {
    if (this.hints.length === 0 || definitionHash(item) !== undefined) return true
    const text = item.toLowerCase()
    return this.hints.some((hint) => text.includes(hint))
  }

  /** How many matching items one item is or holds. Only the id of a large item counts if its text is not known. */
  countIn(keyOrText: string): bigint {
    const known = this.counts.get(keyOrText)
    if (known !== undefined) return known
    return this.mayBeIn(keyOrText) ? this.counts.set(keyOrText, this.countInText(keyOrText)) : 0n
  }

  private countInText(item: string): bigint {
    const isLarge = definitionHash(item) !== undefined
    const text = isLarge ? idOfKey(item) + (this.vocabulary.definitionOf?.(item) ?? '') : item
    return this.mayBeIn(text) ? this.countInStack(text, {}) : 0n
  }

  private countInStack(name: string, more: ItemCompound): bigint {
    try {
      const { components, id } = parseItemKey(name, this.vocabulary.namespace)
      const data = { ...more, ...components }
      let count = this.isWanted(id) && contains(data, this.data) ? 1n : 0n
      for (const stack of stacksWithin(data)) count += stack.count * this.countInStack(stack.name, stack.data)
      return count
    } catch (error) {
      // What only looks like a stack, or is in the notation of a later version, is no match.
      if (error instanceof SiloMeshError) return 0n
      throw error
    }
  }

  private isWanted(id: string): boolean {
    const current = this.names.current(id)
    return this.isWildcard ? matchesIdPattern(this.id, unquotedItemId(current)) : current === this.id
  }
}

/** A compound may have further fields, and a list further entries. Numbers are equal whatever their types. */
function contains(value: ItemValue, part: ItemValue): boolean {
  if (isCompound(part)) {
    const fields = isCompound(value) ? Object.entries(value) : undefined
    const has = ([wanted, inner]: [string, ItemValue]) =>
      fields?.some(([name, each]) => shortName(name) === shortName(wanted) && contains(each, inner))
    return fields !== undefined && Object.entries(part).every(has)
  }
  if (Array.isArray(part))
    return Array.isArray(value) && part.every((inner) => value.some((each) => contains(each, inner)))
  const number = numberOf(part)
  if (number !== undefined) return String(numberOf(value)) === String(number)
  return printCompound({ value }) === printCompound({ value: part })
}
