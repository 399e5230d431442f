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
 * A kind of item that can be counted: an id and its data. The data separates items that are not interchangeable, by
 * damage, enchantments or name. Every kind has exactly one canonical text,
 *
 *     minecraft:diamond
 *     minecraft:diamond_sword{damage:5,unbreakable:{}}
 *
 * so that equal items are one counter on every server. docs/guide/items.md says which texts mean the same item. The key is that
 * text, or for a long one the id and a hash of the data: see large-item.ts.
 */
export interface ItemKey {
  /** `namespace:path` in lower case; without a namespace, that of the mesh. */
  readonly id: string
  /** Components of the game since 1.20.5, or the tag of an item before. An empty compound is the same as none. */
  readonly components?: ItemCompound
}

/** Longest canonical item key, in UTF-16 units; the wire accepts no longer one. */
export const MAX_ITEM_KEY_LENGTH = 1024

/**
 * An item whose text has been read: `MeshNode.item` makes it. Storages take it like a text, and read nothing again. It also
 * gives the text of a large item, where `Storage.items()`, `changes()` and the ledger show a hash.
 */
export class PreparedItem implements ItemKey {
  /** @internal */
  constructor(
    /** The key under which storages count the item. */
    readonly key: string,
    /** The canonical text, which says all about the item. It is the key, unless the item is large. */
    readonly text: string,
  ) {}

  /** `namespace:path`. */
  get id(): string {
    return this.text.slice(0, endOfItemId(this.text))
  }

  /** The data, with its types; an empty compound when there is none. */
  get components(): ItemCompound {
    return parseItemKey(this.text).components
  }
}

/** The text of the data behind the key of a large item; undefined where it is not known. */
export type DefinitionLookup = (key: string) => string | undefined

/**
 * The key of an item, which other servers, the journal and `Storage.items()` show. It is the canonical text, or the id
 * and a hash of the data when that is long. The text may be in any notation of the game. A plain id that already is
 * canonical comes back as it is, and costs a fraction of a microsecond. `namespace` is that of ids without one,
 * 'minecraft' by default.
 * @throws InvalidArgumentError that names the cause and the place
 */
export function canonicalItemKey(input: string | ItemKey, namespace = DEFAULT_NAMESPACE): string {
  if (typeof input === 'string') {
    if (isPlain(input)) return input
    if (definitionHash(input) !== undefined) return largeKey(input, namespace)
  }
  return prepareItem(input, namespace).key
}

/**
 * Reads an item. `definitionOf` finds the text of a large one of which only the key is given.
 * @throws InvalidArgumentError that names the cause and the place; DefinitionMissingError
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
 * The parts of an item, from text in any notation. The values say their types, see `ItemValue`. `components` is an empty
 * compound when there are none. The key of a large item has no data: pass `node.item(key).text`.
 * @throws InvalidArgumentError, DefinitionMissingError
 */
export function parseItemKey(text: string, namespace = DEFAULT_NAMESPACE): Required<ItemKey> {
  const { id, components } = parseLiterally(text, namespace)
  return { id, components: normalised(components) }
}

/** Returns the id and the canonical data of an item in any form. @throws InvalidArgumentError, DefinitionMissingError */
export function partsOfItem(item: string | ItemKey): Required<ItemKey> {
  return parseItemKey(prepareItem(item).text)
}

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

/** The key of a large item, with its id in the one form that it has. */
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
 * mixed lists wrapped as in binary NBT, or with the data exactly as it is given here.
 */
export function formerItemKeys(item: string | ItemKey, namespace = DEFAULT_NAMESPACE): string[] {
  const literal = item instanceof PreparedItem ? item.text : literalText(item, namespace)
  const { id, components } = parseItemKey(literal)
  const present = textOf(id, components)
  const former = new Set([literal, textOf(id, withLongNames(components))])
  if (present.includes('[')) former.add(textOf(id, withWrappedLists(components)))
  former.delete(present)
  return [...former].filter((text) => Buffer.byteLength(text) <= MAX_ITEM_BYTES).map(keyOfItemText)
}

/** Whether a printed text may contain a wrapped list element or a string of SNBT, which canonical texts do not have. */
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

/** What cells, frames and the journal hold for a canonical text: the text itself, or a hash of the data behind the id. */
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

/** Returns the id of a large item. */
function requireKeyLength(id: string): string {
  const most = MAX_ITEM_KEY_LENGTH - LARGE_KEY_ENDING
  if (id.length <= most) return id
  throw new InvalidArgumentError(`item: its id has ${id.length} characters, at most ${most} can be stored`)
}

function checked(input: ItemKey, namespace: string): ItemKey {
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
