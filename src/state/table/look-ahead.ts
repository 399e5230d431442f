/**
 * Writes go to random storages, so each cell of a flush or a delta needs half a dozen places in memory that are in no
 * cache, and each load waits for the one before it. These functions read those places for a run of cells first, one
 * stage at a time. The loads of a stage do not depend on each other, so the processor overlaps them (group prefetching,
 * Chen et al. 2004). Nothing here changes the table, and no result depends on it.
 */

import { hashString } from '../../base/util/text-hash.js'
import { type Cell, CellKind } from '../model/cell.js'
import type { EntryRow } from '../model/rows.js'
import type { CellTable } from './cell-table.js'
import { itemKeyOf } from './grant-pages.js'
import { NO_SLOT } from './hash-slots.js'

/** The length of a run, whose rows must all fit into the processor's first cache. */
export const RUN_CELLS = 64

/** The values that were read end up here, or the compiler would drop the loads. */
const sink = new Float64Array(1)

/** Returns the hashes of the entries of the cells from `start` on, and fetches the rows of those that exist. */
export function lookAheadOfCells(table: CellTable, cells: readonly Cell[], start: number): number[] {
  const { slots } = table
  const hashes: number[] = []
  let seed = 0
  for (let position = start; position < Math.min(cells.length, start + RUN_CELLS); position++) {
    const cell = cells[position]!
    const before = position > start ? cells[position - 1] : undefined
    if (before?.kind !== cell.kind || before.namespace !== cell.namespace)
      seed = hashString(cell.kind, cell.namespace)
    hashes.push(hashString(seed, itemKeyOf(cell)))
  }
  let sum = 0
  for (const hash of hashes) sum += slots.touch(hash)
  for (const [offset, hash] of hashes.entries())
    if (cells[start + offset]!.kind === CellKind.operation) sum += table.operations.slots.touch(hash)
  sink[0] = sum
  const entries: EntryRow[] = []
  for (const hash of hashes) {
    const slot = slots.first(hash)
    if (slot !== NO_SLOT) entries.push(slots.valueAt(hash, slot) as EntryRow)
  }
  lookAheadOfEntries(table, entries)
  return hashes
}

/** Fetches the rows of the local changes from `start` on. */
export function lookAheadOfChanges(
  table: CellTable,
  changes: readonly { readonly entry: EntryRow }[],
  start: number,
): void {
  const entries = changes.slice(start, start + RUN_CELLS).map(({ entry }) => entry)
  lookAheadOfEntries(table, entries)
}

/** Fetches the rows of these entries, their first cells and their namespaces. */
function lookAheadOfEntries(table: CellTable, entries: readonly EntryRow[]): void {
  let sum = 0
  for (const entry of entries) sum += table.touchEntry(entry)
  for (const entry of entries) sum += table.touchFirstCell(entry)
  for (const entry of entries) sum += table.namespaceOf(entry).index
  for (const entry of entries) sum += table.namespaceOf(entry).name.length
  sink[0] = sum
}
