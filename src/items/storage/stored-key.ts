import { InvalidArgumentError } from '../../base/model/errors.js'
import { hasOtherEncoding } from '../../base/model/items/item-id.js'
import {
  canonicalItemKey,
  formerItemKeys,
  type ItemKey,
  MAX_ITEM_KEY_LENGTH,
  PreparedItem,
  prepareItem,
} from '../../base/model/items/item-key.js'
import { definitionHash } from '../../base/model/items/large-item.js'
import type { Definitions } from '../../state/partition/definitions.js'
import type { EntryIndex } from '../../state/table/entry-index.js'

/**
 * Returns the key under which a storage counts an item. A string that the storage already uses as a key is returned
 * unchanged. If the storage holds the item only under the key notation of an earlier version, that key stays in use.
 * @throws InvalidArgumentError
 */
export function storedKey(
  entries: Pick<EntryIndex, 'has'> | undefined,
  item: string | ItemKey,
  namespace?: string,
): string {
  if (typeof item !== 'string' && (typeof item !== 'object' || item === null))
    throw new InvalidArgumentError('item: an item key is needed, a text like "minecraft:diamond"')
  if (typeof item === 'string' && entries?.has(item)) return item
  const key = canonicalItemKey(item, namespace)
  if (entries === undefined || entries.has(key)) return key
  // A hashed key can be traced to its former spellings only if the caller gave the item's text.
  const mayHaveFormer =
    definitionHash(key) === undefined ? key.endsWith('}') || hasOtherEncoding(key) : !isHashedKey(item)
  if (!mayHaveFormer) return key
  return formerItemKeys(item, namespace).find((former) => entries.has(former)) ?? key
}

function isHashedKey(item: string | ItemKey): boolean {
  return typeof item === 'string' && definitionHash(item) !== undefined
}

/**
 * Stores the definition of a large item, which must be present before any write under its key. If the caller gave
 * only the key, the definition must already be known.
 * @throws DefinitionMissingError
 */
export function bringDefinition(definitions: Definitions, key: string, item: string | ItemKey): void {
  const hash = definitionHash(key)
  if (hash !== undefined && !definitions.has(hash)) definitions.keep(prepareItem(item))
}

/** Returns a candidate for the item's stored key without parsing the item. */
export function givenKey(item: string | ItemKey): string | undefined {
  if (item instanceof PreparedItem) return item.key
  return typeof item === 'string' && item.length <= MAX_ITEM_KEY_LENGTH ? item : undefined
}

/** Parses a long item text up front, so that one call does not pay for parsing it several times. */
export function readOnce(item: string | ItemKey, namespace?: string): string | ItemKey {
  return typeof item === 'string' && item.length > MAX_ITEM_KEY_LENGTH ? prepareItem(item, namespace) : item
}
