import type { EntryRow } from '../model/rows.js'
import type { Float64Rows } from './column.js'
import { NOT_SHARED, SharedTexts } from './shared-texts.js'
import { TextColumn } from './text-column.js'

/**
 * The keys of a table's entries. A hundred thousand storages hold the same few thousand kinds of item, so an item key is
 * interned and its rows store only a number. Reading or comparing such a key allocates nothing and rarely misses the
 * processor's cache. All other keys are stored as bytes.
 */
export class KeyColumn {
  private readonly own: TextColumn
  private readonly shared = new SharedTexts()

  /** `places` holds the negated number of a shared key, or else the place of the key's bytes. */
  constructor(private readonly places: Float64Rows<EntryRow>) {
    this.own = new TextColumn(places)
  }

  get(entry: EntryRow): string {
    const place = this.places.get(entry)
    return place < 0 ? this.shared.textOf(-place) : this.own.get(entry)
  }

  equals(entry: EntryRow, key: string): boolean {
    const place = this.places.get(entry)
    return place < 0 ? this.shared.textOf(-place) === key : this.own.equals(entry, key)
  }

  set(entry: EntryRow, key: string, mayRepeat: boolean): void {
    const number = mayRepeat ? this.shared.acquire(key) : NOT_SHARED
    // A row keeps the space of its bytes for the next key.
    if (number !== NOT_SHARED || this.places.get(entry) < 0) this.drop(entry)
    if (number === NOT_SHARED) this.own.set(entry, key)
    else this.places.set(entry, -number)
  }

  /** Releases the key of a row that is gone for good. */
  drop(entry: EntryRow): void {
    const place = this.places.get(entry)
    if (place < 0) this.shared.release(-place)
    else this.own.drop(entry)
    this.places.set(entry, 0)
  }

  get isScattered(): boolean {
    return this.own.isScattered
  }

  get isNearlyFull(): boolean {
    return this.own.isNearlyFull
  }

  /** Rebuilds the buffers of a table of `length` rows with only the keys of the rows in use. */
  repack(used: readonly EntryRow[], length: number): void {
    const places = Array.from({ length }, (_, entry) => this.places.get(entry as EntryRow))
    const withBytes = used.filter((entry) => places[entry]! >= 0)
    this.own.repack(withBytes, length)
    for (const [entry, place] of places.entries()) if (place < 0) this.places.set(entry as EntryRow, place)
  }
}
