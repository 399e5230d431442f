import type { PreparedItem } from '../../base/model/items/item-key.js'
import { definitionHash, LARGE_KEY_ENDING } from '../../base/model/items/large-item.js'
import { encodeDefinition } from '../codec/definition-codec.js'
import type { KeyFollower } from '../table/entry-index.js'

/**
 * Own definitions may be so far ahead of the journal, in bytes. Then writes are refused for a moment. They have to fit
 * into one group commit, together with a full generation.
 */
export const MAX_FRESH_BYTES = 8 * 1024 * 1024

/**
 * The definitions of large items: the texts behind the hashes in their keys. All partitions of a server share them, so a
 * server keeps, journals and receives each text once, whatever number of storages and replicas name it.
 *
 * A text stays as long as an entry of a storage names it. The tables report that by themselves, so the definition
 * goes with the last cell of the item. Each text that is here is in the journal, or on its way there ahead of the first own
 * cell that names it (invariant D6).
 */
export class Definitions implements KeyFollower {
  private readonly texts = new Map<string, Uint8Array>()
  /** Hash → how many entries name it. */
  private readonly uses = new Map<string, number>()
  /** Texts that no entry names, since the first one is still to come. */
  private readonly unnamed = new Set<string>()
  /** Hashes whose texts are not here, with the keys that name them: their sender had removed the item when it was asked. */
  private readonly lacking = new Map<string, Set<string>>()
  /** Own texts that no record of the journal holds yet. */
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

  /** So much waits for the journal that further writes must be refused for a while. */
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

  /** Drops what no entry names. Call it when no cell is on its way to its definition. */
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
