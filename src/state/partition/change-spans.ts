import { valueBytes } from '../codec/delta-size.js'
import { MAX_COUNTER_BYTES, MAX_GRANTING_BYTES } from '../model/limits.js'
import type { EntryRow } from '../model/rows.js'
import type { CellTable } from '../table/cell-table.js'
import { mostGrants } from '../table/grant-pages.js'
import type { Generation, OwnChange, OwnWrite } from './own-writes.js'

/** Changes of a generation whose cells stay together: one batch, or several that share an entry. */
export interface ChangeSpan {
  members: OwnChange[]
  /** An upper bound on the wire size of the span's cells. */
  bytes: number
}

/** Returns an upper bound on a change's wire size. Undefined stands for a change that has yet to be made. */
export function changeBytes(change: OwnChange | undefined): number {
  if (change === undefined) return MAX_COUNTER_BYTES
  // A touch may rewrite all grant pages of the entry.
  if (change.isTouched) return Number.POSITIVE_INFINITY
  return MAX_COUNTER_BYTES + additionBytes(change)
}

/** What a write adds to the bound of a change without grants and objects. */
export function additionBytes({ granted, object }: Pick<OwnWrite | OwnChange, 'granted' | 'object'>): number {
  return (granted ? MAX_GRANTING_BYTES : 0) + (object ? valueBytes(object) : 0)
}

/**
 * Returns the entries in spans whose next write would move a long grant list to pages. Such lists arise when one
 * replica reclaims another, and in data from versions without pages.
 */
export function longLists(generation: Generation, table: CellTable): EntryRow[] {
  if (table.counters.areSimple) return []
  return generation.filter(({ entry, span }) => span && hasLongList(table, entry)).map(({ entry }) => entry)
}

function hasLongList(table: CellTable, entry: EntryRow): boolean {
  const values = table.ownRows(entry).map((row) => table.counterValue(row))
  const length = (what: 'granted' | 'passed' | 'taken') =>
    values.reduce((sum, value) => sum + (value[what]?.length ?? 0), 0)
  return (
    length('granted') >
    mostGrants(
      { passed: { length: length('passed') }, taken: { length: length('taken') } },
      table.pages.limits,
    )
  )
}
