import { CellKind } from '../model/cell.js'
import type { CellRow, EntryRow, ReplicaIndex } from '../model/rows.js'
import type { CellTable } from '../table/cell-table.js'

/**
 * Whether all the unnumbered writes with this id have been numbered.
 *
 * Writes that were journalled without sequence numbers share an id. When they are numbered, a `numberedFrom` marker
 * cell is written before them and an `unnumberedRecord` marker after them. Any cell of that replica numbered after
 * the first marker includes their change to its entry. A server therefore knows exactly what remains to be numbered
 * after a crash in between, or after it starts from an older copy and its peers return only part of what it had
 * numbered.
 */
export function areNumbered(table: CellTable, id: string): boolean {
  return marksOf(table, CellKind.unnumberedRecord, id).length > 0
}

/**
 * Returns a test for whether these writes' change to an entry is already in a numbered cell. Check `areNumbered`
 * first.
 */
export function numberedPart(table: CellTable, id: string): (entry: EntryRow) => boolean {
  const marks = marksOf(table, CellKind.numberedFrom, id)
  return (entry) =>
    marks.some((mark) => numberOfCell(table, entry, table.replicaOf(mark)) > table.numberOf(mark))
}

/** Returns the sequence number of a replica's cell under an entry, or 0 if it has none. */
function numberOfCell(table: CellTable, entry: EntryRow, replica: ReplicaIndex): number {
  if (table.namespaceOf(entry).kind === CellKind.operation)
    return table.operationsOf(entry).find((stored) => stored.replica === replica)?.cell.number ?? 0
  const cell = table.findCell(entry, replica)
  return cell < 0 ? 0 : table.numberOf(cell)
}

function marksOf(table: CellTable, kind: number, id: string): readonly CellRow[] {
  const entry = table.findNamespace(kind, '')?.entries.get(id)
  return entry === undefined ? [] : table.cellsOf(entry)
}
