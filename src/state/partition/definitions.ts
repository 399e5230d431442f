import type { PreparedItem } from '../../base/model/items/item-key.js'
import { definitionHash, LARGE_KEY_ENDING } from '../../base/model/items/large-item.js'
import { encodeDefinition } from '../codec/definition-codec.js'
import type { KeyFollower } from '../table/cell-table.js'

/**
 * The most bytes of local definitions that may await the journal before writes are briefly refused. They must fit
 * into one group commit together with a full generation.
 */
export const MAX_FRESH_BYTES = 8 * 1024 * 1024

/**
 * A content-addressed store of the texts of large items, whose keys contain only a hash. All partitions of a server
 * share it, so each text is stored, journalled and received once, however many storages and replicas refer to it.
 *
 * Texts are reference-counted by the tables' entries, so a definition goes with the item's last cell. Every text
 * held here is in the journal, or will be written ahead of the first local cell that refers to it (invariant D6).
 */
export class Definitions implements KeyFollower {
  /** The texts by hash. Each is removed with the last entry that names its item. */
  private readonly texts = new Map<string, Uint8Array>()
  /** By hash, how many entries name it. A hash is removed when its count reaches 0. */
  private readonly uses = new Map<string, number>()
  /**
   * The texts that arrived before the first entry that refers to them. `MAX_WAITING_BYTES` of deltas bound them, and the
   * next exchange of digests drops those that no entry has named.
   */
  private readonly unnamed = new Set<string>()
  /**
   * The hashes whose texts are missing, with the keys that refer to them. Their sender had already removed the item when
   * it was asked. A hash is removed when its text arrives, or with its last entry.
   */
  private readonly lacking = new Map<string, Set<string>>()
  /**
   * Own texts that no record of the journal holds yet. The next flush takes them, and writes are refused beyond
   * `MAX_FRESH_BYTES`.
   */
  private readonly fresh = new Set<string>()
  private freshBytes = 0

  /** A storage has an entry with that key from now on. */
  added(key: string): void {
    const hash = definitionHash(key)
    if (hash === undefined) return
    this.uses.set(hash, (this.uses.get(hash) ?? 0) + 1)
    this.unnamed.delete(hash)
    if (!this.texts.has(hash)) this.lacking.set(hash, (this.lacking.get(hash) ?? new Set()).add(key))
  }

  removed(key: string): void {
    const hash = definitionHash(key)
    if (hash === undefined) return
    const count = this.uses.get(hash)! - 1
    if (count > 0) this.uses.set(hash, count)
    else {
      this.uses.delete(hash)
      this.lacking.delete(hash)
      this.drop(hash)
    }
  }

  has(hash: string): boolean {
    return this.texts.has(hash)
  }

  get(hash: string): Uint8Array | undefined {
    return this.texts.get(hash)
  }

  /** Hashes that entries name and whose texts are not here. Nearly always none. */
  get missing(): Pick<ReadonlySet<string>, 'size' | 'keys'> {
    return this.lacking
  }

  isShown(key: string): boolean {
    const hash = definitionHash(key)
    return hash === undefined || this.texts.has(hash)
  }

  /** The data behind the key of a large item, as text. */
  readonly textOf = (key: string): string | undefined => {
    const text = this.texts.get(definitionHash(key) ?? '')
    return text && Buffer.from(text.buffer, text.byteOffset, text.length).toString()
  }

  /** Keeps the text of an item that is about to be written here. */
  keep({ key, text }: PreparedItem): void {
    const hash = definitionHash(key)
    if (hash === undefined || this.texts.has(hash)) return
    const bytes = new TextEncoder().encode(text.slice(key.length - LARGE_KEY_ENDING))
    this.take(hash, bytes)
    this.fresh.add(hash)
    this.freshBytes += bytes.length
  }

  /** Takes a text that the journal has already. Returns the keys of items that are shown from now on. */
  take(hash: string, text: Uint8Array): Iterable<string> {
    const shown = this.lacking.get(hash) ?? []
    this.texts.set(hash, text)
    this.lacking.delete(hash)
    if (!this.uses.has(hash)) this.unnamed.add(hash)
    return shown
  }

  /** Whether so many texts await the journal that writes must be refused for now. */
  get isFull(): boolean {
    return this.freshBytes > MAX_FRESH_BYTES
  }

  /** Records for the journal, to go in front of the next cells: each text once. */
  takeFresh(): Uint8Array[] {
    const records = [...this.fresh].map((hash) => encodeDefinition({ hash, text: this.texts.get(hash) }))
    this.fresh.clear()
    this.freshBytes = 0
    return records
  }

  /** All texts as of now, as records for a snapshot. */
  records(): Iterable<Uint8Array> {
    return encodeAll([...this.texts])
  }

  /** Drops the unreferenced texts. Call it only when no cell that refers to one can still be in flight. */
  dropUnnamed(): void {
    for (const hash of this.unnamed) this.drop(hash)
  }

  private drop(hash: string): void {
    if (this.fresh.delete(hash)) this.freshBytes -= this.texts.get(hash)!.length
    this.texts.delete(hash)
    this.unnamed.delete(hash)
  }
}

function* encodeAll(texts: readonly (readonly [string, Uint8Array])[]): IterableIterator<Uint8Array> {
  for (const [hash, text] of texts) yield encodeDefinition({ hash, text })
}
