import { assertInvariant } from '../../base/model/errors.js'
import { cellBytes } from '../codec/delta-size.js'
import type { BatchSpan, Cell, Delta } from '../model/cell.js'
import type { CellTable } from '../table/cell-table.js'
import { DELTA_CELLS } from './numbering.js'
import type { ReplicaState } from './replica-state.js'

export interface DeltaRequest {
  readonly partition: string
  readonly from: number
  readonly maxBytes: number
  readonly repair: boolean
}

/**
 * Returns a replica's writes above `from`, or undefined if there are none. The delta ends after about `maxBytes`,
 * but never inside a batch or before its first cell. The cost is proportional to the size of the result.
 */
export function deltaSince(
  table: CellTable,
  { horizon, known, log, replica }: ReplicaState,
  { from, maxBytes, partition, repair }: DeltaRequest,
): Delta | undefined {
  if (known <= from) return undefined
  const cells: Cell[] = []
  const batches: BatchSpan[] = []
  let bytes = 0
  let to = known
  let last = from
  let batchEnd = 0
  log.forEachAfter(from, (number, row) => {
    if (number > batchEnd && cells.length > 0 && (bytes >= maxBytes || cells.length >= DELTA_CELLS)) {
      to = Math.max(last, batchEnd)
      return false
    }
    assertInvariant(number <= known, 'D1', 'a replica holds a write above its last number')
    const cell = table.export(row)
    bytes += cellBytes(cell)
    cells.push(cell)
    last = number
    const rest = table.batchRestOf(row)
    if (rest > 0 && number > batchEnd) {
      batchEnd = number + rest
      batches.push([number, batchEnd])
    }
    return true
  })
  const delta = { partition, replica, from, to, horizon: Math.max(horizon, known), repair, cells }
  return batches.length > 0 ? { ...delta, batches } : delta
}
