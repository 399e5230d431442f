import { hashString } from '../../base/util/text-hash.js'
import type { EntryRow } from '../model/rows.js'
import type { Int32Column } from './column.js'
import { RecentBudget, RecentKeys } from './recent-keys.js'

/** What the index asks of the table that holds the entries. */
export interface EntryRows {
  keyOf(entry: EntryRow): string
  /** Whether `key` is the key of the entry; cheaper than `keyOf`. */
  entryHasKey(entry: EntryRow, key: string): boolean
  /** The hash that `add` was given. */
  entryHashOf(entry: EntryRow): number
  /** A column reserved for the index, which stores each entry's position in it. */
  readonly entryPosition: Int32Column<EntryRow>
}

/** Observes the keys that are added to and removed from an index. */
export interface KeyFollower {
  added(key: string): void
  removed(key: string): void
}

const MIN_SLOTS = 8
/** Tables of up to so many slots are not worth making smaller. */
const SMALL_SLOTS = 1_024
/**
 * The factor by which a table shrinks. It shrinks only when it will be at most half full, so it need not regrow
 * soon.
 */
const SHRINKING = 8
const EMPTY = 0
const REMOVED = -1
/** In `members`: the entry that was here has been removed. */
const HOLE = -1
/** Old slots moved with each addition: the old table is empty long before the new one is full. */
const MOVES_PER_ADDITION = 8

/**
 * Maps keys to entries in a hash table with linear probing, reusing the keys that the cell table holds anyway. It
 * takes a third of the memory of a `Map` and has no pointers for the garbage collector to trace. It also rehashes
 * incrementally, whereas a `Map` of a million keys blocks the process for a tenth of a second when it doubles.
 */
export class EntryIndex implements Iterable<[string, EntryRow]> {
  /** Entry + 1, or EMPTY, or REMOVED. Never more than three fifths in use. */
  private slots: Int32Array = new Int32Array(MIN_SLOTS)
  /** Slots of `slots` that are not EMPTY. */
  private used = 0
  /** The slots before the last growth, while entries are still in them. */
  private old: Int32Array | undefined
  /** Slots of `old` that have been moved. */
  private moved = 0
  /** All entries in the order in which they came, with holes where one was removed. */
  private members: Int32Array = new Int32Array(MIN_SLOTS)
  /** The number of positions used in `members`, including holes. */
  private places = 0
  /** Counts the compactions of `members`, so that iterators can notice one. */
  private moves = 0
  size = 0
  private readonly recent: RecentKeys

  constructor(
    private readonly rows: EntryRows,
    private readonly seed: number,
    budget = new RecentBudget(),
    private readonly follower?: KeyFollower,
  ) {
    this.recent = new RecentKeys(budget)
  }

  /** The hash under which a key belongs here. */
  hashOf(key: string): number {
    return hashString(this.seed, key)
  }

  /** Looks a key up in the cache of recent keys. Undefined is only a cache miss; `get` gives the real answer. */
  peek(key: string): EntryRow | undefined {
    return this.recent.peek(key)
  }

  get(key: string): EntryRow | undefined {
    const known = this.recent.get(key)
    if (known !== undefined) return known
    const entry = this.find(key, hashString(this.seed, key))
    if (entry !== undefined) this.recent.found(entry, this.rows)
    return entry
  }

  has(key: string): boolean {
    return this.get(key) !== undefined
  }

  find(key: string, hash: number): EntryRow | undefined {
    const slot = this.slotOf(this.slots, key, hash)
    if (slot >= 0) return (this.slots[slot]! - 1) as EntryRow
    if (this.old === undefined) return undefined
    const oldSlot = this.slotOf(this.old, key, hash)
    return oldSlot < 0 ? undefined : ((this.old[oldSlot]! - 1) as EntryRow)
  }

  /** Adds an entry whose key is not here; its row must be complete. */
  add(entry: EntryRow, hash: number, key: string): void {
    if ((this.used + 1) * 5 > this.slots.length * 3) this.grow()
    this.place(entry, hash)
    this.moveSome(MOVES_PER_ADDITION)
    if (this.places === this.members.length) this.makeSpace()
    this.members[this.places] = entry
    this.rows.entryPosition.set(entry, this.places++)
    this.size += 1
    this.follower?.added(key)
  }

  private makeSpace(): void {
    if (2 * this.size > this.places) {
      const larger = new Int32Array(2 * this.places)
      larger.set(this.members)
      this.members = larger
      return
    }
    this.gather(this.members)
  }

  /** Compacts `members` into `target`, removing the holes. */
  private gather(target: Int32Array): void {
    const before = this.members.subarray(0, this.places)
    this.members = target
    this.places = 0
    this.moves += 1
    for (const entry of before) {
      if (entry === HOLE) continue
      this.members[this.places] = entry
      this.rows.entryPosition.set(entry as EntryRow, this.places++)
    }
  }

  /** Removes an entry; call before its row changes. */
  remove(entry: EntryRow): void {
    const key = this.rows.keyOf(entry)
    this.recent.forget(key)
    const hash = this.rows.entryHashOf(entry)
    for (const slots of this.old === undefined ? [this.slots] : [this.slots, this.old]) {
      const slot = this.slotOf(slots, key, hash)
      if (slot >= 0) slots[slot] = REMOVED
    }
    this.members[this.rows.entryPosition.get(entry)] = HOLE
    this.size -= 1
    while (this.places > 0 && this.members[this.places - 1] === HOLE) this.places -= 1
    this.follower?.removed(key)
    this.shrink()
  }

  /** Shrinks the arrays once they are mostly empty. The cost is amortised over the removals. */
  private shrink(): void {
    const isFarTooLarge = ({ length }: Int32Array) =>
      length > SMALL_SLOTS && 2 * SHRINKING * this.size < length
    if (isFarTooLarge(this.slots)) {
      this.resize(this.slots.length / SHRINKING)
      this.moveSome(Number.POSITIVE_INFINITY)
    }
    if (isFarTooLarge(this.members)) this.gather(new Int32Array(this.members.length / SHRINKING))
  }

  /** Iterates safely across turns of the event loop. No entry that stays is missed, but one may appear twice. */
  *values(): IterableIterator<EntryRow> {
    let { moves } = this
    for (let position = 0; position < this.places; position++) {
      const entry = this.members[position]!
      if (entry !== HOLE) yield entry as EntryRow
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
    for (let position = this.places - 1; position >= 0; position = Math.min(position, this.places) - 1) {
      const entry = this.members[position]!
      if (entry !== HOLE) yield entry as EntryRow
    }
  }

  *[Symbol.iterator](): IterableIterator<[string, EntryRow]> {
    for (const entry of this.values()) yield [this.rows.keyOf(entry), entry]
  }

  private slotOf(slots: Int32Array, key: string, hash: number): number {
    const mask = slots.length - 1
    for (let slot = hash & mask; ; slot = (slot + 1) & mask) {
      const value = slots[slot]!
      if (value === EMPTY) return -1
      if (value <= 0) continue
      const entry = (value - 1) as EntryRow
      if (this.rows.entryHashOf(entry) === hash && this.rows.entryHasKey(entry, key)) {
        return slot
      }
    }
  }

  private place(entry: EntryRow, hash: number): void {
    const { slots } = this
    const mask = slots.length - 1
    let slot = hash & mask
    while (slots[slot]! !== EMPTY) slot = (slot + 1) & mask
    slots[slot] = entry + 1
    this.used += 1
  }

  private grow(): void {
    // If tombstones rather than entries fill the table, rehash at the same size.
    this.resize(this.size * 10 > this.slots.length * 3 ? this.slots.length * 2 : this.slots.length)
  }

  private resize(length: number): void {
    this.moveSome(Number.POSITIVE_INFINITY)
    this.old = this.slots
    this.moved = 0
    this.slots = new Int32Array(length)
    this.used = 0
  }

  private moveSome(count: number): void {
    const { old } = this
    if (old === undefined) return
    const end = Math.min(old.length, this.moved + count)
    for (; this.moved < end; this.moved++) {
      const value = old[this.moved]!
      if (value <= 0) continue
      // Leave a tombstone, because other entries may have been placed beyond this slot.
      old[this.moved] = REMOVED
      const entry = (value - 1) as EntryRow
      this.place(entry, this.rows.entryHashOf(entry))
    }
    if (end === old.length) this.old = undefined
  }
}
