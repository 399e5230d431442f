import type { ReplicaId } from '../../base/model/identity.js'
import { cellBytes } from '../codec/delta-size.js'
import { type BatchSpan, type Cell, CellKind, type CounterValue, type Delta } from '../model/cell.js'
import { MAX_DELTA_CELLS, MAX_SPAN_CELLS } from '../model/limits.js'
import { addGrants } from '../model/rights.js'
import type { CellTable } from '../table/cell-table.js'
import { lookAheadOfChanges, RUN_CELLS } from '../table/look-ahead.js'
import { emptyChange, type Generation, type OwnChange } from './own-writes.js'

/** The cell count at which a delta is cut. It leaves room below the hard limit for a batch that runs past it. */
export const DELTA_CELLS = MAX_DELTA_CELLS - MAX_SPAN_CELLS

export interface NumberingOptions {
  readonly table: CellTable
  readonly partition: string
  readonly replica: ReplicaId
  /** The last sequence number that the replica has assigned. */
  readonly after: number
  readonly maxBytes: number
  /** The cell that a change makes; several when its grants need more than one (see grant-pages.ts). */
  readonly cellOf: (change: OwnChange, number: number) => Cell | readonly Cell[]
}

/**
 * Assigns sequence numbers to a generation and returns its cells as consecutive deltas of about `maxBytes`, none of
 * which ends inside a batch. The loop runs for every written cell and is kept in one function, because captured
 * variables or a short-lived helper object would make it a third slower.
 */
export function numberGeneration(
  generation: Generation,
  { table, partition, replica, after, maxBytes, cellOf }: NumberingOptions,
): { deltas: Delta[]; changes: readonly OwnChange[] } {
  const changes = numberingOrder(generation)
  const deltas: Delta[] = []
  /** The change behind each cell. It is allocated only once some change produces several cells. */
  let byCell: OwnChange[] | undefined
  let from = after
  let number = after
  let cells: Cell[] = []
  let batches: BatchSpan[] = []
  let bytes = 0
  /** The last number of the newest batch. */
  let batchEnd = 0
  for (let position = 0; position < changes.length; position++) {
    if (position % RUN_CELLS === 0) lookAheadOfChanges(table, changes, position)
    const change = changes[position]!
    const { span } = change
    if (number >= batchEnd && (bytes >= maxBytes || cells.length >= DELTA_CELLS)) {
      deltas.push(deltaOf(partition, replica, [from, number], cells, batches))
      from = number
      cells = []
      batches = []
      bytes = 0
    }
    number += 1
    if (span !== undefined && number > batchEnd && span.members.length > 1) {
      batchEnd = number + span.members.length - 1
      batches.push([number, batchEnd])
    }
    byCell?.push(change)
    const made = cellOf(change, number)
    if (!isSeveral(made)) {
      cells.push(made)
      bytes += cellBytes(made)
      continue
    }
    const more = made.length - 1
    if (number <= batchEnd) batches.push([batches.pop()![0], batchEnd + more])
    else batches.push([number, number + more])
    batchEnd = batches.at(-1)![1]
    number += more
    byCell ??= changes.slice(0, position + 1)
    change.changesLists = true
    for (const cell of made) {
      if (cell !== made[0]) byCell.push({ ...emptyChange(change.entry), changesLists: true })
      cells.push(cell)
      bytes += cellBytes(cell)
    }
  }
  deltas.push(deltaOf(partition, replica, [from, number], cells, batches))
  return { deltas, changes: byCell ?? changes }
}

function deltaOf(
  partition: string,
  replica: ReplicaId,
  [from, to]: BatchSpan,
  cells: readonly Cell[],
  batches: readonly BatchSpan[],
): Delta {
  const delta = { partition, replica, from, to, horizon: to, repair: false, cells }
  return batches.length > 0 ? { ...delta, batches } : delta
}

function isSeveral(made: Cell | readonly Cell[]): made is readonly Cell[] {
  return Array.isArray(made)
}

/** The changes in the order in which they are numbered: those of one span next to each other. */
export function numberingOrder(generation: Generation): readonly OwnChange[] {
  if (!generation.some(({ span }) => span)) return generation
  const ordered: OwnChange[] = []
  for (const change of generation) {
    if (!change.span) ordered.push(change)
    else if (change.span.members[0] === change) ordered.push(...change.span.members)
  }
  return ordered
}

const NO_GRANTS: CounterValue['granted'] = []

/**
 * Converts a change to a cell with the given number, which is how writes are journalled before they are numbered.
 */
export function changeAsCell(table: CellTable, change: OwnChange, number: number): Cell {
  const { kind, name } = table.namespaceOf(change.entry)
  const key = table.keyOf(change.entry)
  if (kind === CellKind.counter)
    return { kind: CellKind.counter, number, namespace: name, key, value: changeAsValue(change) }
  return { kind, number, namespace: name, key, value: change.object! }
}

/** Returns the value of a new counter after this change. */
export function changeAsValue({ deposited, withdrawn, compensated, granted }: OwnChange): CounterValue {
  return { deposited, withdrawn, compensated, granted: granted ? addGrants(NO_GRANTS, granted) : NO_GRANTS }
}
