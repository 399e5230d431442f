import type { PreparedItem } from '../../base/model/items/item-key.js'
import { DEFAULT_NAMES, hasNamespace, type ItemNames } from './item-names.js'

/** How many more parsed names than counts are remembered. */
const SPARE_NAMES = 16
/** A record with up to so many names is listed at every look-up, which costs less than the rest of a move. */
const SMALL_RECORD = 32

interface Counts {
  get(name: string): unknown
  keys(): Iterable<string>
}

/** The names of a record at one moment. */
interface Listing {
  readonly names: readonly string[]
  readonly namesByKey: Map<string, string[]>
  /** For each namespace of the record, whether some name leaves it out. */
  readonly isShortIn: Map<string, boolean>
}

/**
 * Finds the names under which a record of counts holds an item. The game changes the record without notice, so a large
 * one is listed again after each `expire`. Until then, only an item's usual spellings are looked for among the game's new names.
 */
export class RecordNames {
  private itemNames = DEFAULT_NAMES
  /** Parsing a filled box costs far more than a move. A listing removes the unused names. */
  private readonly keys = new Map<string, string>()
  private listing: Listing | undefined
  private isExpired = false

  constructor(private readonly counts: Counts) {}

  use(itemNames: ItemNames): void {
    this.itemNames = itemNames
    this.keys.clear()
    this.listing = undefined
  }

  expire(): void {
    this.isExpired = true
  }

  /** @throws InvalidArgumentError, DefinitionMissingError */
  read(name: string): PreparedItem {
    return this.itemNames.read(name)
  }

  /** Returns undefined for an entry that names no item, which the session leaves alone. */
  keyOf(name: string): string | undefined {
    try {
      if (!this.keys.has(name)) this.keys.set(name, this.read(name).key)
      return this.keys.get(name)
    } catch {
      return undefined
    }
  }

  /** `spelling` is the game's own name for the item. */
  of(item: PreparedItem, spelling = item.text): string[] {
    const isHeld = (name: string) => this.counts.get(name) !== undefined
    let listing = this.listed()
    if (spelling !== item.text && isHeld(spelling) && !listing.namesByKey.get(item.key)?.includes(spelling)) {
      this.expire()
      listing = this.listed()
    }
    const names = listing.namesByKey.get(item.key)?.filter(isHeld) ?? []
    if (listing.names.length <= SMALL_RECORD && names.length > 0) return names
    const short = withoutNamespace(item)
    if (isHeld(short) && !names.includes(short) && this.keyOf(short) === item.key) names.push(short)
    if (isHeld(item.text) && !names.includes(item.text)) names.push(item.text)
    return names
  }

  /** Spells a new item with or without its namespace, as the record's other items do, or else as the game's calls do. */
  spell(item: PreparedItem): string {
    const short = withoutNamespace(item)
    const isShort = this.listed().isShortIn.get(namespaceOf(item.id)) ?? this.itemNames.omitsNamespace()
    return isShort && this.keyOf(short) === item.key ? short : item.text
  }

  private listed(): Listing {
    const { listing: known } = this
    if (known && !this.isExpired && known.names.length > SMALL_RECORD) return known
    this.isExpired = false
    const names = [...this.counts.keys()]
    if (known?.names.length === names.length && names.every((name, at) => name === known.names[at]))
      return known
    if (this.keys.size > names.length + SPARE_NAMES)
      for (const name of this.keys.keys()) if (this.counts.get(name) === undefined) this.keys.delete(name)
    const listing: Listing = { names, namesByKey: new Map(), isShortIn: new Map() }
    for (const name of names) {
      const key = this.keyOf(name)
      if (key === undefined) continue
      const namespace = namespaceOf(key)
      listing.namesByKey.set(key, [...(listing.namesByKey.get(key) ?? []), name])
      listing.isShortIn.set(namespace, listing.isShortIn.get(namespace) || !hasNamespace(name))
    }
    this.listing = listing
    return listing
  }
}

function namespaceOf(idOrKey: string): string {
  return idOrKey.slice(0, idOrKey.indexOf(':') + 1)
}

function withoutNamespace({ id, text }: PreparedItem): string {
  return text.slice(namespaceOf(id).length)
}
