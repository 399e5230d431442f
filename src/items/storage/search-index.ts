import { InvalidArgumentError } from '../../base/model/errors.js'
import { endOfItemId } from '../../base/model/items/item-id.js'
import { type DefinitionLookup, parseItemKey } from '../../base/model/items/item-key.js'
import { namesOf } from '../../base/model/items/item-label.js'
import { definitionHash } from '../../base/model/items/large-item.js'
import { normalisedText } from '../../base/util/normalised-text.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { CellTable } from '../../state/table/cell-table.js'
import type { RowHolder } from '../../state/table/row-holders.js'

/** The longest search text, and the most of a custom name that is searched. */
export const MAX_SEARCH_LENGTH = 256
/** The most cached texts of one partition. Further kinds are searched without the cache. */
const MAX_SEARCH_TEXTS = 262_144

const MAY_HAVE_NAME = /name|title|description/i

/** An item's key, and its id and names in the form that is searched. */
export interface Searchable {
  readonly key: string
  readonly text: string
}

/**
 * Searches the items of a partition's storages as a player expects it. Reading a custom name means parsing the item, which is far too
 * slow to repeat on every keystroke, so the searchable text of each entry is cached.
 */
export class SearchIndex implements RowHolder {
  /** At most `MAX_SEARCH_TEXTS`, each removed with its entry's row. */
  private readonly byRow = new Map<EntryRow, Searchable>()
  /** The default namespace and its colon, in the form that is searched. */
  private readonly defaultPrefix: string

  constructor(
    namespace: string,
    private readonly definitionOf: DefinitionLookup,
  ) {
    this.defaultPrefix = fold(`${namespace}:`)
  }

  /** The test takes an item's cached text, if the caller has it. @throws InvalidArgumentError */
  test(search: string): (key: string, text?: string) => boolean {
    if (typeof search !== 'string' || search.length > MAX_SEARCH_LENGTH)
      throw new InvalidArgumentError(`search: a text of up to ${MAX_SEARCH_LENGTH} characters expected`)
    const wanted = fold(search).trim()
    if (wanted === '') return () => true
    if (wanted.includes(':')) return (key, text = this.textOf(key)) => text.includes(wanted)
    // Otherwise "craft" would find every item of Minecraft.
    const { defaultPrefix } = this
    return (key, text = this.textOf(key)) => {
      const at = text.indexOf(wanted)
      if (at < 0 || at >= defaultPrefix.length || !text.startsWith(defaultPrefix)) return at >= 0
      return text.includes(wanted, defaultPrefix.length)
    }
  }

  /** The key is cached too, because the table keeps it as bytes and decoding it would be most of a search's cost. */
  of(table: Pick<CellTable, 'keyOf'>, entry: EntryRow): Searchable {
    const cached = this.byRow.get(entry)
    if (cached) return cached
    const key = table.keyOf(entry)
    const searchable = { key, text: this.textOf(key) }
    if (this.byRow.size < MAX_SEARCH_TEXTS) this.byRow.set(entry, searchable)
    return searchable
  }

  forget(entry: EntryRow): void {
    this.byRow.delete(entry)
  }

  private textOf(key: string): string {
    const id = key.slice(0, endOfItemId(key))
    const data = definitionHash(key) === undefined ? key.slice(id.length) : this.definitionOf(key)
    return [id.replaceAll('"', ''), ...namesIn(data ?? '')].map(fold).join('\n')
  }
}

/** Going through upper case makes "ß" equal "ss". The final sigma is the one letter that still depends on its position. */
function fold(text: string): string {
  return normalisedText(text, 'NFKC')
    .toUpperCase()
    .toLowerCase()
    .replaceAll('ς', 'σ')
    .replace(/[_\s]+/g, ' ')
}

function namesIn(data: string): string[] {
  if (!MAY_HAVE_NAME.test(data)) return []
  try {
    const { components } = parseItemKey(`any:item${data}`)
    return namesOf(components).map((name) => name.slice(0, MAX_SEARCH_LENGTH))
  } catch {
    // A later version wrote the key in a notation that this one cannot parse, so only its id is searched.
    return []
  }
}
