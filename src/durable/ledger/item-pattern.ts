import { ItemSearch, type ItemVocabulary } from '../../base/model/items/item-search.js'
import { definitionHash } from '../../base/model/items/large-item.js'
import { TextCache } from '../../base/util/text-cache.js'
import type { LedgerFilter, StoredEntry } from './entry.js'
import { unpackItem } from './item-text.js'

/**
 * Adds the other names of a filter's `item` and the test for its `pattern`, with this server's renames and large items. A large
 * item that no storage holds any more is known from the line of its withdrawal, and the test remembers that for the line of its deposit.
 * @throws InvalidArgumentError
 */
export function withItemTest<Filter extends LedgerFilter>(given: Filter, vocabulary: ItemVocabulary): Filter {
  const filter = withItemAliases(given, vocabulary)
  if (filter.pattern === undefined) return filter
  const search = new ItemSearch(filter.pattern, vocabulary)
  const withdrawn = new TextCache<boolean>()
  const matchesItem: LedgerFilter['matchesItem'] = (key, definition) => {
    const known = withdrawn.get(key)
    if (known !== undefined) return known
    const text = definition === undefined ? undefined : unpackItem(key, definition)
    return text === undefined ? search.countIn(key) > 0n : withdrawn.set(key, search.countIn(text) > 0n)
  }
  return { ...filter, pattern: search.pattern, matchesItem }
}

/** A line keeps the name that its item had at the time. */
function withItemAliases<Filter extends LedgerFilter>(filter: Filter, { names }: ItemVocabulary): Filter {
  if (filter.item === undefined || names === undefined) return filter
  const current = names.current(filter.item)
  const itemAliases = [current, ...names.former(current)].filter((key) => key !== filter.item)
  return itemAliases.length > 0 ? { ...filter, itemAliases } : filter
}

/** Whether a later line of the same file, which is read from its oldest line, may yet show that this line's item matches. */
export function mayMatchLater(entry: StoredEntry, { matchesItem }: LedgerFilter): boolean {
  return matchesItem !== undefined && entry.type === 'deposit' && definitionHash(entry.item) !== undefined
}
