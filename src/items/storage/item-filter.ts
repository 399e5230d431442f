import { InvalidArgumentError } from '../../base/model/errors.js'
import { withShortNames } from '../../base/model/items/component-names.js'
import { type DefinitionLookup, MAX_ITEM_KEY_LENGTH, parseItemKey } from '../../base/model/items/item-key.js'
import { type ItemNames, RenamedIds } from '../../base/model/items/item-names.js'
import { printCompound } from '../../base/model/items/item-printer.js'
import type { ItemCompound } from '../../base/model/items/item-value.js'
import { definitionHash } from '../../base/model/items/large-item.js'
import type { OptionNames } from '../../base/model/options.js'
import {
  checkItemPatterns,
  type ItemPattern,
  matchesUnderAnyName,
} from '../../consensus/registry/item-patterns.js'
import { SearchIndex } from './search-index.js'

/** Selects items of a storage. An item must meet every condition given; an empty filter selects all items. */
export interface ItemFilter {
  /** The item's canonical key begins with this text, like `minecraft:` or `minecraft:diamond_`. */
  readonly prefix?: string
  /**
   * What a player types into a search box: a substring of the item's id or custom name, in any case. A space matches
   * an underscore. The default namespace is searched only when the text contains a colon.
   * The name is read from `custom_name`, `item_name`, `display.Name`, a book's title or `description`, without its
   * formatting. The first search in a storage parses its named items, and later ones use a cache.
   */
  readonly search?: string
  /**
   * Item keys, or item id patterns with `*` as a wildcard, as in a transfer. An entry that begins with `!` excludes.
   * An item must match no exclusion, and one of the other entries if there are any.
   */
  readonly items?: readonly ItemPattern[]
  /** Components that the item must have, whatever their values: `['enchantments']`. */
  readonly has?: readonly string[]
  /** Components that the item must have with exactly these values: `{ damage: 5 }`. */
  readonly components?: ItemCompound
}

/** A compiled filter, which tests an item by its canonical key. */
export interface ItemTest {
  readonly matches: (key: string, searchText?: string) => boolean
  /** Whether the test parses item data, which costs several microseconds per item. */
  readonly readsData: boolean
}

export const ITEM_FILTER: OptionNames<ItemFilter> = {
  prefix: true,
  search: true,
  items: true,
  has: true,
  components: true,
}

const MAX_NAMES = 64
/** Matches component names that appear verbatim in a key, which allows a substring test before parsing. */
const PLAIN_NAME = /^[\w.:/-]+$/

/**
 * Compiles a filter, or returns undefined if it selects every item. `definitionOf` looks up the data of large items.
 * @throws InvalidArgumentError
 */
export function itemTest(
  filter: ItemFilter,
  namespace: string,
  names: ItemNames = new RenamedIds(),
  definitionOf: DefinitionLookup = () => undefined,
  index: SearchIndex = new SearchIndex(namespace, definitionOf),
): ItemTest | undefined {
  const { prefix, search, items } = filter
  const tests: ItemTest['matches'][] = []
  if (prefix !== undefined) {
    if (typeof prefix !== 'string' || prefix.length > MAX_ITEM_KEY_LENGTH)
      throw new InvalidArgumentError(`prefix: a text of up to ${MAX_ITEM_KEY_LENGTH} characters expected`)
    tests.push((key) => key.startsWith(prefix))
  }
  if (search !== undefined) tests.push(index.test(search))
  if (items !== undefined) {
    const patterns = checkItemPatterns(items, namespace)
    tests.push((key) => matchesUnderAnyName(patterns, key, names))
  }
  const data = dataTest(filter, definitionOf)
  if (data) tests.push(data)
  if (tests.length === 0) return undefined
  const matches =
    tests.length === 1 ? tests[0]! : (key: string, text?: string) => tests.every((test) => test(key, text))
  return { matches, readsData: data !== undefined }
}

function dataTest(
  { has = [], components = {} }: ItemFilter,
  definitionOf: DefinitionLookup,
): ((key: string) => boolean) | undefined {
  const isList = Array.isArray(has) && has.length <= MAX_NAMES
  if (!isList || !has.every((name) => typeof name === 'string' && name !== ''))
    throw new InvalidArgumentError(`has: a list of up to ${MAX_NAMES} names of components expected`)
  // Values are compared in their canonical text form.
  const wanted = new Map<string, string | undefined>()
  for (const name of has) wanted.set(shortName(name), undefined)
  printCompound(components)
  for (const [name, value] of Object.entries(components))
    wanted.set(shortName(name), printCompound({ '': value }))
  if (wanted.size === 0) return undefined
  const plain = [...wanted.keys()].filter((name) => PLAIN_NAME.test(name))
  return (key) => {
    const text = definitionHash(key) === undefined ? key : `any:item${definitionOf(key) ?? ''}`
    return text.endsWith('}') && plain.every((name) => text.includes(name)) && hasData(text, wanted)
  }
}

function hasData(key: string, wanted: ReadonlyMap<string, string | undefined>): boolean {
  let components: ItemCompound
  try {
    components = parseItemKey(key).components
  } catch {
    // The key was written by a later version, in a notation that this version cannot parse.
    return false
  }
  for (const [name, text] of wanted) {
    const value = Object.hasOwn(components, name) ? components[name] : undefined
    if (value === undefined || (text !== undefined && printCompound({ '': value }) !== text)) return false
  }
  return true
}

function shortName(name: string): string {
  return Object.keys(withShortNames({ [name]: true }))[0]!
}
