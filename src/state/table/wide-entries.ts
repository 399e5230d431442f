import { type CellRow, type EntryRow, NO_CELL, type ReplicaIndex } from '../model/rows.js'

/** The longest list of cells that is searched linearly. An entry with more cells gets an index. */
export const MAX_CELLS_WALKED = 128

interface WideEntry {
  readonly cells: Map<ReplicaIndex, CellRow>
  /** Cell → the one before it in the entry's list; the first has none. */
  readonly before: Map<CellRow, CellRow>
}

/**
 * Indexes the cells of entries that many replicas have written, such as the member record of a server that restarts
 * often. Without an index, each new replica would cost a walk over all earlier ones.
 */
export class WideEntries {
  /** One index for each entry with more than `MAX_CELLS_WALKED` cells, removed when the entry has few cells again. */
  private readonly entries = new Map<EntryRow, WideEntry>()

  get isEmpty(): boolean {
    return this.entries.size === 0
  }

  /** The cell of a replica, or -1; undefined when the entry has no index. */
  find(entry: EntryRow, replica: ReplicaIndex): CellRow | undefined {
    if (this.isEmpty) return undefined
    const wide = this.entries.get(entry)
    return wide && (wide.cells.get(replica) ?? NO_CELL)
  }

  /** The cell before that one in the entry's list; undefined when the entry has no index. */
  before(entry: EntryRow, cell: CellRow): CellRow | undefined {
    return this.entries.get(entry)?.before.get(cell)
  }

  /** Makes the index of an entry from its cells, in the order of its list. */
  add(entry: EntryRow, cells: Iterable<CellRow>, replicaOf: (cell: CellRow) => ReplicaIndex): void {
    const wide: WideEntry = { cells: new Map(), before: new Map() }
    let last: CellRow = NO_CELL
    for (const cell of cells) {
      wide.cells.set(replicaOf(cell), cell)
      if (last !== NO_CELL) wide.before.set(cell, last)
      last = cell
    }
    this.entries.set(entry, wide)
  }

  /** A cell was put between two others; -1 means that there is none. */
  linked(entry: EntryRow, replica: ReplicaIndex, cell: CellRow, [before, next]: [CellRow, CellRow]): void {
    const wide = this.entries.get(entry)
    if (wide === undefined) return
    wide.cells.set(replica, cell)
    if (before !== NO_CELL) wide.before.set(cell, before)
    if (next !== NO_CELL) wide.before.set(next, cell)
  }

  /** A cell was taken out from between two others. */
  unlinked(entry: EntryRow, replica: ReplicaIndex, cell: CellRow, [before, next]: [CellRow, CellRow]): void {
    const wide = this.entries.get(entry)
    if (wide === undefined) return
    wide.cells.delete(replica)
    wide.before.delete(cell)
    if (next !== NO_CELL && before !== NO_CELL) wide.before.set(next, before)
    else if (next !== NO_CELL) wide.before.delete(next)
    if (wide.cells.size <= MAX_CELLS_WALKED / 2) this.entries.delete(entry)
  }
}
