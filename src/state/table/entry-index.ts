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

/** Lets an iteration that has outlasted the rows of its storage go on. */
interface Successor {
  /** Wakes the storage again. */
  readonly find: () => EntryIndex | undefined
  /** The keys that stood in `members`, if any iteration was under way. */
  readonly keys: readonly (string | undefined)[]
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
  /** The iterations that are under way. */
  private readers = 0
  /** Set once the storage has fallen asleep. */
  private successor: Successor | undefined
  size = 0

  constructor(
    private readonly rows: EntryRows,
    private readonly namespace: number,
  ) {}

  get(key: string): EntryRow | undefined {
    return this.successor ? this.successor.find()?.get(key) : this.rows.findIn(this.namespace, key)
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

  /** Empties the index because its storage falls asleep, and returns the entries that it had. */
  close(find: Successor['find']): EntryRow[] {
    const { members, rows } = this
    const keys =
      this.readers > 0 ? members.map((entry) => (entry === HOLE ? undefined : rows.keyOf(entry))) : []
    this.successor = { find, keys }
    this.members = []
    this.size = 0
    return members.filter((entry) => entry !== HOLE)
  }

  /** Iterates safely across turns of the event loop. No entry that stays is missed, but one may appear twice. */
  *values(): IterableIterator<EntryRow> {
    if (this.successor) return yield* this.successor.find()?.values() ?? []
    let { moves } = this
    let position = 0
    this.readers += 1
    try {
      for (; position < this.members.length; position++) {
        const entry = this.members[position]!
        if (entry !== HOLE) yield entry
        if (moves === this.moves) continue
        moves = this.moves
        position = -1
      }
    } finally {
      this.readers -= 1
    }
    if (this.successor) yield* this.byKeys((this.successor as Successor).keys.slice(position))
  }

  /**
   * Iterates from newest to oldest while entries come and go. No entry that stays is missed, but one may appear
   * twice after a compaction.
   */
  *fromTheEnd(): IterableIterator<EntryRow> {
    if (this.successor) return yield* this.successor.find()?.fromTheEnd() ?? []
    let end = this.members.length
    this.readers += 1
    try {
      while (end > 0 && !this.successor) {
        const entry = this.members[--end]!
        if (entry !== HOLE) yield entry
        if (!this.successor) end = Math.min(end, this.members.length)
      }
    } finally {
      this.readers -= 1
    }
    if (this.successor) yield* this.byKeys((this.successor as Successor).keys.slice(0, end).reverse())
  }

  private *byKeys(keys: Successor['keys']): IterableIterator<EntryRow> {
    for (const key of keys) {
      const entry = key === undefined ? undefined : this.get(key)
      if (entry !== undefined) yield entry
    }
  }

  *[Symbol.iterator](): IterableIterator<[string, EntryRow]> {
    for (const entry of this.values()) yield [this.rows.keyOf(entry), entry]
  }
}
