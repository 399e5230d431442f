import { DefinitionMissingError, InvalidArgumentError } from '../errors.js'
import { withLongNames, withShortNames } from './component-names.js'
import { withParsedSnbt } from './embedded-snbt.js'
import { canonicalItemId, DEFAULT_NAMESPACE, endOfItemId, PLAIN_ITEM_ID } from './item-id.js'
import { readItem } from './item-notation.js'
import { MAX_ITEM_TEXT_LENGTH, printCompound } from './item-printer.js'
import { ItemScanner } from './item-scanner.js'
import type { ItemCompound } from './item-value.js'
import { definitionHash, hashOfDefinition, LARGE_KEY_ENDING, MAX_ITEM_BYTES } from './large-item.js'
import { withUnwrappedLists, withWrappedLists } from './mixed-lists.js'

/**
 * A kind of item: an id and its data. The data distinguishes items that are not interchangeable, for example by damage,
 * enchantments or name. Every kind has exactly one canonical text, so that equal items share one counter on all servers:
 *
 *     minecraft:diamond
 *     minecraft:diamond_sword{damage:5,unbreakable:{}}
 *
 * docs/guide/items.md lists the spellings that lead to that text.
 */
export interface ItemKey {
  /** The id, as `namespace:name`. An id without a namespace gets the default namespace of the mesh. */
  readonly id: string
  /** The item's components (since 1.20.5) or its tag (before). An empty compound is the same as none. */
  readonly components?: ItemCompound
}

/** The longest item key, in UTF-16 units. The wire format rejects longer ones. */
export const MAX_ITEM_KEY_LENGTH = 1024

/**
 * A parsed item, as `MeshNode.item` returns it. Storages accept it in place of a text and skip the parsing. It also
 * provides the text of a large item, for which `Storage.items()`, `changes()` and the ledger show only a hash.
 */
export class PreparedItem implements ItemKey {
  /** @internal */
  constructor(
    /** The key under which storages count the item. */
    readonly key: string,
    /** The canonical text, which describes the item completely. It equals the key unless the item is large. */
    readonly text: string,
  ) {}

  /** The canonical id, with its namespace. */
  get id(): string {
    return this.text.slice(0, endOfItemId(this.text))
  }

  /** The item's typed data, or an empty compound if it has none. */
  get components(): ItemCompound {
    return parseItemKey(this.text).components
  }
}

/** Looks up the text of a large item's data by the item's key. Returns undefined if this server does not hold it. */
export type DefinitionLookup = (key: string) => string | undefined

/**
 * Returns the key of an item given in any notation. The key is what other servers, the journal and `Storage.items()`
 * show: the canonical text or, if that is long, the id and a hash of the data. An id that is already canonical is
 * returned without parsing. `namespace` applies to ids that have none, and defaults to 'minecraft'.
 *
 * It refuses a canonical text above 256 KiB, an input above 524,288 characters, more than 512 levels of nesting, a
 * name that occurs twice in a compound, a number that does not fit its type, a lone surrogate, and an unquoted `007`,
 * `NaN` or `null`. Pass an nbtify value through its `stringify`.
 * @throws InvalidArgumentError that names the cause and the position
 */
export function canonicalItemKey(input: string | ItemKey, namespace = DEFAULT_NAMESPACE): string {
  if (typeof input === 'string') {
    if (isPlain(input)) return input
    if (definitionHash(input) !== undefined) return largeKey(input, namespace)
  }
  return prepareItem(input, namespace).key
}

/**
 * Parses an item. If the input is the hashed key of a large item, `definitionOf` supplies its text.
 * @throws InvalidArgumentError that names the cause and the position; DefinitionMissingError
 */
export function prepareItem(
  input: string | ItemKey,
  namespace = DEFAULT_NAMESPACE,
  definitionOf: DefinitionLookup = () => undefined,
): PreparedItem {
  if (input instanceof PreparedItem) return input
  if (typeof input === 'string') {
    if (isPlain(input)) return new PreparedItem(input, input)
    if (definitionHash(input) !== undefined) return largeItem(largeKey(input, namespace), definitionOf)
  }
  const text = itemText(input, namespace)
  return new PreparedItem(keyOfItemText(text), text)
}

/**
 * Splits an item's text, in any notation, into its id and its typed data (see `ItemValue`). `components` is an empty
 * compound if the item has no data. The key of a large item contains no data, so pass `node.item(key).text` instead.
 * @throws InvalidArgumentError, DefinitionMissingError
 */
export function parseItemKey(text: string, namespace = DEFAULT_NAMESPACE): Required<ItemKey> {
  const { id, components } = parseLiterally(text, namespace)
  return { id, components: MAY_HAVE_OTHER_SPELLING.test(text) ? normalised(components) : components }
}

/** Returns the id and the canonical data of an item in any form. @throws InvalidArgumentError, DefinitionMissingError */
export function partsOfItem(item: string | ItemKey): Required<ItemKey> {
  return parseItemKey(prepareItem(item).text)
}

/** Matches an empty name, the name of a free-form component, or an escape that could hide one. */
const MAY_HAVE_OTHER_SPELLING = /""|''|_data|\\[xuU]/

function normalised(data: ItemCompound): ItemCompound {
  return withUnwrappedLists(withParsedSnbt(data))
}

function parseLiterally(text: string, namespace: string): Required<ItemKey> {
  if (typeof text !== 'string') throw new InvalidArgumentError('item key: text expected')
  if (text.length > MAX_ITEM_TEXT_LENGTH) {
    throw new InvalidArgumentError(
      `item: ${text.length} characters, at most ${MAX_ITEM_TEXT_LENGTH} are read`,
    )
  }
  if (definitionHash(text) !== undefined) throw missing(text)
  const { id, components } = readItem(new ItemScanner(text), namespace)
  return { id, components: withShortNames(components) }
}

function isPlain(input: string): boolean {
  return input.length <= MAX_ITEM_KEY_LENGTH && PLAIN_ITEM_ID.test(input)
}

/** Makes the id in a hashed key canonical. */
function largeKey(key: string, namespace: string): string {
  const end = endOfItemId(key)
  return requireKeyLength(canonicalItemId(key.slice(0, end), namespace)) + key.slice(end)
}

function largeItem(key: string, definitionOf: DefinitionLookup): PreparedItem {
  const data = definitionOf(key)
  if (data === undefined) throw missing(key)
  return new PreparedItem(key, key.slice(0, endOfItemId(key)) + data)
}

function missing(key: string): DefinitionMissingError {
  return new DefinitionMissingError(`item ${key}: the text behind this hash is not known here`)
}

/**
 * Returns the keys under which earlier versions may have stored the item: with the game's components named in full, with
 * mixed lists wrapped as in binary NBT, with the data exactly as it is given here, or with the accents of its id decomposed.
 */
export function formerItemKeys(item: string | ItemKey, namespace = DEFAULT_NAMESPACE): string[] {
  const literal = item instanceof PreparedItem ? item.text : literalText(item, namespace)
  const { id, components } = parseItemKey(literal)
  const present = textOf(id, components)
  const former = new Set([literal, textOf(id, withLongNames(components))])
  if (present.includes('[')) former.add(textOf(id, withWrappedLists(components)))
  former.add(textOf(id.normalize('NFD'), components))
  former.delete(present)
  return [...former].filter((text) => Buffer.byteLength(text) <= MAX_ITEM_BYTES).map(keyOfItemText)
}

/** A cheap test for whether a printed text may contain a wrapped list element or a string of SNBT. */
export function mayNeedNormalising(text: string): boolean {
  return text.includes('{"":') || (text.includes('_data') && /_data"?:"/.test(text))
}

/** Returns the canonical text, however long it is. Printing first validates the data and bounds its size and depth. */
function itemText(input: string | ItemKey, namespace: string): string {
  const literal = literalText(input, namespace)
  if (!mayNeedNormalising(literal)) return literal
  const { id, components } = parseItemKey(literal)
  return textOf(id, components)
}

function literalText(input: string | ItemKey, namespace: string): string {
  const { id, components } =
    typeof input === 'string' ? parseLiterally(input, namespace) : checked(input, namespace)
  return textOf(id, components)
}

function textOf(id: string, components: ItemCompound = {}): string {
  const data = printCompound(components)
  return data === '{}' ? id : id + data
}

/**
 * Returns the key for a canonical text: the text itself if it is short, and otherwise the id and a hash of the data.
 */
function keyOfItemText(text: string): string {
  if (text.length <= MAX_ITEM_KEY_LENGTH) return text
  const bytes = Buffer.byteLength(text)
  if (bytes > MAX_ITEM_BYTES) {
    throw new InvalidArgumentError(
      `item: its canonical text has ${bytes} bytes, at most ${MAX_ITEM_BYTES} can be stored`,
    )
  }
  const end = endOfItemId(text)
  return `${requireKeyLength(text.slice(0, end))}#${hashOfDefinition(text.slice(end))}`
}

/** Returns the id if it leaves room in a key for the hash. */
function requireKeyLength(id: string): string {
  const most = MAX_ITEM_KEY_LENGTH - LARGE_KEY_ENDING
  if (id.length <= most) return id
  throw new InvalidArgumentError(`item: its id has ${id.length} characters, at most ${most} can be stored`)
}

function checked(input: ItemKey, namespace: string): ItemKey {
  if (typeof input === 'number' || typeof input === 'bigint') {
    throw new InvalidArgumentError(
      `item key: got the number ${input}, but a key is a text such as 'game:${input}'`,
    )
  }
  if (typeof input !== 'object' || input === null || Array.isArray(input)) {
    throw new InvalidArgumentError('an item key is a text or an object of id and components')
  }
  for (const field of Object.keys(input)) {
    if (field === 'id' || field === 'components') continue
    throw new InvalidArgumentError(`item key: unknown field ${JSON.stringify(field.slice(0, 64))}`)
  }
  const { id, components } = input
  const isObject = typeof components === 'object' && components !== null
  return {
    id: canonicalItemId(id, namespace),
    ...(components !== undefined && { components: isObject ? withShortNames(components) : components }),
  }
}
