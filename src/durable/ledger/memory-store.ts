import type { OwnRun, Run } from './core/spans.js'
import { type LedgerEntry, type LedgerFilter, passes } from './entry.js'
import type { Machines } from './machines.js'
import type { LedgerCursor, LedgerStore, PlacedEntry } from './store.js'
import { singleLines } from './summed-lines.js'

/** Entries that a server without a disk keeps, and as many again of machines. */
export const MAX_ENTRIES_IN_MEMORY = 10_000
/** The definitions of large items in those entries take at most this much. */
const MAX_DEFINITION_BYTES = 16 * 1024 * 1024
const ENTRIES_A_READ = 256

/** The entries under one budget, oldest first. */
class Series {
  /** At most `MAX_ENTRIES_IN_MEMORY` after each `trim`. */
  readonly kept: PlacedEntry[] = []
  lastRemoved: PlacedEntry | undefined
  private definitionBytes = 0
  private latestRemovedMs = 0

  /** A line that was written late is older than some lines before it. */
  constructor(private readonly hasLateLines = false) {}

  add(placed: PlacedEntry): void {
    this.kept.push(placed)
    this.definitionBytes += placed.entry.definition?.length ?? 0
  }

  /** Removes what exceeds the budget, and everything up to a position. */
  trim(upTo = 0): void {
    const least = Math.max(this.kept.length - MAX_ENTRIES_IN_MEMORY, this.countUpTo(upTo))
    let count = 0
    while (count < least || this.definitionBytes > MAX_DEFINITION_BYTES)
      this.definitionBytes -= this.kept[count++]!.entry.definition?.length ?? 0
    for (const removed of this.kept.splice(0, count)) {
      this.lastRemoved = removed
      this.latestRemovedMs = Math.max(this.latestRemovedMs, removed.entry.timeMs)
    }
  }

  after(position: number, most: number): PlacedEntry[] {
    const from = this.countUpTo(position)
    return this.kept.slice(from, from + most)
  }

  /** The wall time before which entries have been removed, if any has. */
  get sinceMs(): number | undefined {
    if (this.lastRemoved && this.hasLateLines) return Math.floor(this.latestRemovedMs) + 1
    return this.lastRemoved && (this.kept[0] ?? this.lastRemoved).entry.timeMs
  }

  private countUpTo(position: number): number {
    const index = this.kept.findIndex((placed) => placed.position > position)
    return index < 0 ? this.kept.length : index
  }
}

/** The last entries, in memory. */
export class MemoryStore implements LedgerStore {
  private readonly main = new Series()
  private readonly ofMachines: Series
  private lastPosition = 0
  private run: Run | undefined

  constructor(
    private readonly machines: Machines,
    holdsLines = false,
  ) {
    this.ofMachines = new Series(holdsLines)
  }

  async append(entries: readonly LedgerEntry[]): Promise<void> {
    for (const entry of entries) {
      const series = this.machines.wrote(entry) ? this.ofMachines : this.main
      for (const line of singleLines(entry)) series.add({ entry: line, position: ++this.lastPosition })
    }
    this.main.trim()
    // A machine's line must not outlast its undo, which may be in the main series.
    this.ofMachines.trim(this.main.lastRemoved?.position)
  }

  async sync(): Promise<void> {}

  oldest(): LedgerCursor {
    return this.cursorAfter(this.allAfter(0))
  }

  atEnd(): LedgerCursor {
    return this.cursorAfter([])
  }

  async *backwards(filter: LedgerFilter, before: number): AsyncGenerator<PlacedEntry[]> {
    yield this.allAfter(0).filter(({ entry, position }) => position < before && passes(entry, filter))
  }

  async keptSinceMs(withMachines: boolean): Promise<number | undefined> {
    const series = withMachines ? [this.main, this.ofMachines] : [this.main]
    const times = series.flatMap(({ sinceMs }) => sinceMs ?? [])
    return times.length > 0 ? Math.max(...times) : undefined
  }

  async hasMachineLine(filter: LedgerFilter): Promise<boolean> {
    return this.ofMachines.kept.some(({ entry }) => passes(entry, filter))
  }

  begin(run: Omit<Run, 'previous'>): void {
    this.run = { ...run, previous: undefined }
  }

  runs(): OwnRun[] {
    const { kept, lastRemoved } = this.main
    const start = lastRemoved?.position ?? 0
    const held = { start, isShortened: start > 0, upTo: kept.at(-1)?.position ?? start, isCurrent: true }
    return this.run ? [{ ...this.run, ...held }] : []
  }

  get hasMachines(): boolean {
    return this.ofMachines.kept.length > 0
  }

  async after(position: number): Promise<readonly PlacedEntry[]> {
    return this.main.after(position, ENTRIES_A_READ)
  }

  positionBefore(): number {
    return 0
  }

  async close(): Promise<void> {}

  private allAfter(position: number, most = Number.POSITIVE_INFINITY): PlacedEntry[] {
    return [...this.main.after(position, most), ...this.ofMachines.after(position, most)]
      .sort((one, other) => one.position - other.position)
      .slice(0, most)
  }

  /** Gives the `past` entries and then those to come, with a gap wherever some were removed before they were read. */
  private cursorAfter(past: PlacedEntry[]): LedgerCursor {
    let readTo = this.lastPosition
    return {
      next: async () => {
        if (past.length > 0) return past.splice(0, ENTRIES_A_READ).map(({ entry }) => entry)
        const read: LedgerEntry[] = []
        for (const { entry, position } of this.allAfter(readTo, ENTRIES_A_READ)) {
          const missing = position - readTo - 1
          if (missing > 0) read.push({ type: 'gap', timeMs: entry.timeMs, reason: 'removed', missing })
          read.push(entry)
          readTo = position
        }
        return read.length > 0 ? read : undefined
      },
    }
  }
}
