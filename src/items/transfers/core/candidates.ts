import type { EntryRow } from '../../../state/model/rows.js'
/** The most changed or waiting items tracked individually. On overflow, the whole source is scanned instead. */
export const MAX_REMEMBERED = 1_024

/**
 * Chooses which items a transfer examines next. It scans the whole source once with a cursor, and afterwards visits
 * only the items that change. A large storage is therefore scanned once, in slices, and an idle one costs nothing.
 */
export class Candidates<Item = EntryRow> {
  /** The kinds to visit, each removed by its visit. Beyond `MAX_REMEMBERED`, all kinds are scanned instead. */
  private readonly marked = new Set<Item>()
  /**
   * The items that were present at the last visit but whose rights were held elsewhere. They are bounded like `marked`, to
   * which each retry moves them.
   */
  private readonly waiting = new Set<Item>()
  private cursor: IterableIterator<Item> | undefined
  /** Set when `marked` overflowed, so that the cursor starts over once it reaches the end. */
  private walkAgain = false
  /** Set when `waiting` overflowed, so that the next `retry` triggers a full scan. */
  private walkToRetry = false
  private cursorsTurn = false

  /** `entries` walks over all kinds of the source, those added meanwhile included. */
  constructor(private readonly entries: () => IterableIterator<Item>) {
    this.cursor = entries()
  }

  /** Requests a full scan. */
  walk(): void {
    this.walkAgain = true
  }

  /** Marks an item that may have something to move. */
  mark(entry: Item): void {
    if (this.marked.size < MAX_REMEMBERED) this.marked.add(entry)
    else this.walkAgain = true
  }

  /** Marks an item that is present but lacks local rights. */
  wait(entry: Item): void {
    if (this.waiting.size < MAX_REMEMBERED) this.waiting.add(entry)
    else this.walkToRetry = true
  }

  /** Takes back a `wait`. */
  forget(entry: Item): void {
    this.waiting.delete(entry)
  }

  /** Drops an item that no longer exists. */
  remove(entry: Item): void {
    this.marked.delete(entry)
    this.waiting.delete(entry)
  }

  get isWaiting(): boolean {
    return this.waiting.size > 0
  }

  /** The number of items known to wait for rights, capped at `MAX_REMEMBERED`. */
  get waitingCount(): number {
    return this.waiting.size
  }

  /**
   * Returns the next item, or undefined when none is left. It alternates between the scan and the changed items, so
   * that neither starves the other.
   */
  next(): Item | undefined {
    this.cursorsTurn = !this.cursorsTurn
    const entry = this.cursorsTurn
      ? (this.fromCursor() ?? this.fromMarked())
      : (this.fromMarked() ?? this.fromCursor())
    if (entry !== undefined) this.waiting.delete(entry)
    return entry
  }

  /** Schedules the items that wait for rights for another visit. */
  retry(): void {
    for (const entry of this.waiting) this.mark(entry)
    this.walkAgain ||= this.walkToRetry
    this.walkToRetry = false
  }

  private fromMarked(): Item | undefined {
    for (const entry of this.marked) {
      this.marked.delete(entry)
      return entry
    }
    return undefined
  }

  private fromCursor(): Item | undefined {
    for (;;) {
      const step = this.cursor?.next()
      if (step && !step.done) return step.value
      this.cursor = undefined
      if (!this.walkAgain) return undefined
      this.walkAgain = false
      this.cursor = this.entries()
    }
  }
}
