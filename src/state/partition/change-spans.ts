import { valueBytes } from '../codec/delta-size.js'
import { MAX_COUNTER_BYTES, MAX_GRANTING_BYTES } from '../model/limits.js'
import type { EntryRow } from '../model/rows.js'
import type { CellTable } from '../table/cell-table.js'
import { mostGrants } from '../table/grant-pages.js'
import type { Generation, OwnChange, OwnWrite } from './own-writes.js'

/** Changes of a generation whose cells stay together: one batch, or several that share an entry. */
export interface ChangeSpan {
  members: OwnChange[]
  /** A bound on what its cells take on the wire. */
  bytes: number
}

/** A bound on what a change takes on the wire; undefined: a change that is yet to be made. */
export function changeBytes(change: OwnChange | undefined): number {
  if (change === undefined) return MAX_COUNTER_BYTES
  // All pages of the entry may change with it.
  if (change.isTouched) return Number.POSITIVE_INFINITY
  return MAX_COUNTER_BYTES + additionBytes(change)
}

/** What a write adds to the bound of a change without grants and objects. */
export function additionBytes({ granted, object }: Pick<OwnWrite | OwnChange, 'granted' | 'object'>): number {
  return (granted ? MAX_GRANTING_BYTES : 0) + (object ? valueBytes(object) : 0)
}

/**
 * Entries in spans whose next write would move a long list of grants to pages. Lists become so long when a replica takes
 * over another one, and in data of versions without pages.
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
    mostGrants({ passed: { length: length('passed') }, taken: { length: length('taken') } })
  )
}
