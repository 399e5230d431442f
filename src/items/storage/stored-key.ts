import { InvalidArgumentError } from '../../base/model/errors.js'
import {
  canonicalItemKey,
  formerItemKey,
  type ItemKey,
  MAX_ITEM_KEY_LENGTH,
  PreparedItem,
  prepareItem,
} from '../../base/model/items/item-key.js'
import { definitionHash } from '../../base/model/items/large-item.js'
import type { Definitions } from '../../state/partition/definitions.js'
import type { EntryIndex } from '../../state/table/entry-index.js'

/**
 * The key under which a storage counts an item. A text that the storage knows is a key already. A storage may hold an
 * item under the key of an earlier version, and not under today's: then that one goes on.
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
  if (entries === undefined || !key.endsWith('}') || entries.has(key)) return key
  const former = formerItemKey(key)
  return former !== undefined && entries.has(former) ? former : key
}

/**
 * To be called before a write under that key: the text of a large item has to be here. An item of which only the key is
 * given must be known.
 * @throws DefinitionMissingError
 */
export function bringDefinition(definitions: Definitions, key: string, item: string | ItemKey): void {
  const hash = definitionHash(key)
  if (hash !== undefined && !definitions.has(hash)) definitions.keep(prepareItem(item))
}

/** What may be the key under which a storage knows the item, without a look at its text. */
export function givenKey(item: string | ItemKey): string | undefined {
  if (item instanceof PreparedItem) return item.key
  return typeof item === 'string' && item.length <= MAX_ITEM_KEY_LENGTH ? item : undefined
}

/** A long text takes time to read: it is read here, and not again for the same call. */
export function readOnce(item: string | ItemKey, namespace?: string): string | ItemKey {
  return typeof item === 'string' && item.length > MAX_ITEM_KEY_LENGTH ? prepareItem(item, namespace) : item
}
