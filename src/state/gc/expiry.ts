import type { ReplicaId } from '../../base/model/identity.js'
import { CellKind, type ObjectValue } from '../model/cell.js'
import type { CellRow, EntryRow } from '../model/rows.js'
import type { Partition } from '../partition/partition.js'
import type { ReplicaState } from '../partition/replica-state.js'

/**
 * Whether a register has expired. Registers are the only kind that expires by wall time; an expiry of 0 means never.
 */
export function isExpired(value: ObjectValue, wallMs: number): boolean {
  return value[0] !== 0 && value[0] <= wallMs
}

/**
 * One pass over the object cells of a partition, in slices. It removes an expired cell only when every cell of its
 * entry has expired. Otherwise an older value could become visible again after a younger one expired.
 */
export class ExpirySweep {
  /** For each replica with unexpired cells, the earliest expiry in that replica's running time. */
  readonly waiting = new Map<ReplicaState, number>()
  removed = 0
  private readonly rows: IterableIterator<CellRow>

  /**
   * `wallMs` is the cut-off for registers. It must lie as far in the past as a network partition may last, or an
   * older write that is still on its way would find the entry empty and become visible.
   */
  constructor(
    private readonly partition: Partition,
    private readonly wallMs: number,
  ) {
    this.rows = partition.table.objectCells()
  }

  /** Looks at up to `limit` cells. Returns false when all have been seen. */
  work(limit: number): boolean {
    const { partition } = this
    const { table } = partition
    for (let left = limit; left > 0; left--) {
      const next = this.rows.next()
      if (next.done) return false
      const row = next.value
      const untilMs = table.keepUntilMs(row)
      if (untilMs === 0) continue
      const entry = table.entryOf(row)
      const isWall = table.namespaceOf(entry).kind === CellKind.register
      if (!this.isPast(row, isWall)) {
        if (!isWall) this.wait(partition.stateAt(table.replicaOf(row)), untilMs)
      } else if (this.isWholeEntryPast(entry, isWall)) {
        partition.forget(row)
        this.removed += 1
      }
    }
    return true
  }

  private wait(state: ReplicaState, untilMs: number): void {
    const earliest = this.waiting.get(state)
    if (earliest === undefined || untilMs < earliest) this.waiting.set(state, untilMs)
  }

  private isPast(row: CellRow, isWall: boolean): boolean {
    const { clocks, stateAt, table } = this.partition
    const untilMs = table.keepUntilMs(row)
    if (untilMs === 0) return false
    if (isWall) return untilMs <= this.wallMs
    return clocks.isPast(stateAt(table.replicaOf(row)).replica, table.numberOf(row), untilMs)
  }

  private isWholeEntryPast(entry: EntryRow, isWall: boolean): boolean {
    const { own, table } = this.partition
    if (own.pendingObject(entry)) return false
    for (const cell of table.cellsOf(entry)) if (!this.isPast(cell, isWall)) return false
    return true
  }
}

/** Returns the earliest expiry of a replica's cells in its running time, or Infinity. It scans all object cells. */
export function earliestStampMs(partition: Partition, replica: ReplicaId): number {
  const { table } = partition
  let earliest = Number.POSITIVE_INFINITY
  for (const row of table.objectCells()) {
    const stampMs = table.expiresAtMs(row)
    const isCounted = stampMs !== 0 && table.namespaceOf(table.entryOf(row)).kind !== CellKind.register
    if (isCounted && partition.replicaAt(table.replicaOf(row)) === replica)
      earliest = Math.min(earliest, stampMs)
  }
  return earliest
}
