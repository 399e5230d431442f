import { CellKind } from '../model/cell.js'
import type { CellRow, EntryRow } from '../model/rows.js'
import type { CellTable } from '../table/cell-table.js'

/**
 * Own writes that were journalled without a number have an id in common. Two cells under this id say which of them have
 * numbers by now. The cell `numberedFrom` comes first. Each later cell of its replica contains what these writes have
 * changed of the entry. The cell `unnumberedRecord` comes last: all of them have numbers.
 *
 * So a server knows exactly what is left to number after a crash in between. The same holds when it starts from an older
 * copy of its directory. Its peers may then return only a part of what it has numbered since.
 */
export function areNumbered(table: CellTable, id: string): boolean {
  return marksOf(table, CellKind.unnumberedRecord, id).length > 0
}

/** Whether the change that these writes made of an entry is in a numbered cell; ask `areNumbered` first. */
export function numberedPart(table: CellTable, id: string): (entry: EntryRow) => boolean {
  const marks = marksOf(table, CellKind.numberedFrom, id)
  return (entry) =>
    marks.some((mark) => {
      const cell = table.findCell(entry, table.replicaOf(mark))
      return cell >= 0 && table.numberOf(cell) > table.numberOf(mark)
    })
}

function marksOf(table: CellTable, kind: number, id: string): readonly CellRow[] {
  const entry = table.findNamespace(kind, '')?.entries.get(id)
  return entry === undefined ? [] : table.cellsOf(entry)
}
