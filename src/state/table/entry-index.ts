import type { EntryRow } from '../model/rows.js'
import type { SparseColumn } from './sparse-column.js'

/** What the index asks of the table that holds the entries. */
export interface EntryRows {
  keyOf(entry: EntryRow): string
  /** Looks a key up in the namespace with that index. */
  findIn(namespace: number, key: string): EntryRow | undefined
  /** A column reserved for the index, which stores the positions from `SHORT_LIST` on. */
  readonly entryPosition: SparseColumn<EntryRow>
}

/** In `members`: the entry that was here has been removed. */
const HOLE = -1 as EntryRow
/** A list with fewer holes than this is not worth compacting. */
const FEW_HOLES = 8
/**
 * Most storages have fewer kinds than this, so the start of a list is kept lean: it has no spare capacity, and its
 * entries are found by a scan instead of a stored position.
 */
const SHORT_LIST = 64

/**
 * The entries of one namespace, in the order in which they came. Keys are found through the table's one hash index,
 * because a hash table for each of a hundred thousand storages would take more memory than their items.
 */
export class EntryIndex implements Iterable<[string, EntryRow]> {
  private members: EntryRow[] = []
  /** Counts the compactions of `members`, so that iterators can notice one. */
  private moves = 0
  size = 0

  constructor(
    private readonly rows: EntryRows,
    private readonly namespace: number,
  ) {}

  get(key: string): EntryRow | undefined {
    return this.rows.findIn(this.namespace, key)
  }

  has(key: string): boolean {
    return this.get(key) !== undefined
  }

  add(entry: EntryRow): void {
    const position = this.members.length
    if (position < SHORT_LIST) this.members = this.members.toSpliced(position, 0, entry)
    else {
      this.members.push(entry)
      this.rows.entryPosition.set(entry, position)
    }
    this.size += 1
  }

  remove(entry: EntryRow): void {
    const { members } = this
    members[this.rows.entryPosition.get(entry) || members.indexOf(entry)] = HOLE
    this.rows.entryPosition.set(entry, 0)
    this.size -= 1
    while (members.length > 0 && members[members.length - 1] === HOLE) members.pop()
    if (members.length > 2 * this.size + FEW_HOLES) this.compact()
  }

  private compact(): void {
    this.members = this.members.filter((entry) => entry !== HOLE)
    this.moves += 1
    for (let position = 0; position < this.size; position++)
      this.rows.entryPosition.set(this.members[position]!, position < SHORT_LIST ? 0 : position)
  }

  /** Iterates safely across turns of the event loop. No entry that stays is missed, but one may appear twice. */
  *values(): IterableIterator<EntryRow> {
    let { moves } = this
    for (let position = 0; position < this.members.length; position++) {
      const entry = this.members[position]!
      if (entry !== HOLE) yield entry
      if (moves === this.moves) continue
      moves = this.moves
      position = -1
    }
  }

  /**
   * Iterates from newest to oldest while entries come and go. No entry that stays is missed, but one may appear
   * twice after a compaction.
   */
  *fromTheEnd(): IterableIterator<EntryRow> {
    for (let end = this.members.length; end > 0; end = Math.min(end - 1, this.members.length)) {
      const entry = this.members[end - 1]!
      if (entry !== HOLE) yield entry
    }
  }

  *[Symbol.iterator](): IterableIterator<[string, EntryRow]> {
    for (const entry of this.values()) yield [this.rows.keyOf(entry), entry]
  }
}
