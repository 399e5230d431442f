import type { ReplicaId } from '../../base/model/identity.js'
import { CellKind, type ObjectValue } from '../model/cell.js'
import type { CellRow, EntryRow } from '../model/rows.js'
import type { MayForget } from '../operations/applications.js'
import type { Partition } from '../partition/partition.js'
import type { ReplicaState } from '../partition/replica-state.js'
import { keptUntilMs, type OperationChunk, type StoredOperation } from '../table/operation-log.js'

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
  /** For each replica with unexpired cells, the earliest expiry in that replica's running time. It ends with this sweep. */
  readonly waiting = new Map<ReplicaState, number>()
  removed = 0
  private readonly rows: IterableIterator<CellRow>
  private readonly chunks: IterableIterator<OperationChunk>

  /**
   * `wallMs` is the cut-off for registers. It must lie as far in the past as a network partition may last, or an
   * older write that is still on its way would find the entry empty and become visible.
   */
  constructor(
    private readonly partition: Partition,
    private readonly wallMs: number,
    private readonly mayForget: MayForget = () => true,
  ) {
    this.rows = partition.table.objectCells()
    this.chunks = partition.table.operations.allChunks()
  }

  /** Looks at up to `limit` cells. Returns false when all have been seen. */
  work(limit: number): boolean {
    const { partition } = this
    const { table } = partition
    for (let left = limit; left > 0; left--) {
      const next = this.rows.next()
      if (next.done) return this.workOnOperations(left)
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

  /** Skips the chunks in which nothing is due, so a pass costs little however many ids there are. */
  private workOnOperations(limit: number): boolean {
    const { clocks, stateAt } = this.partition
    for (let left = limit; left > 0; left--) {
      const { done, value: chunk } = this.chunks.next()
      if (done) return false
      const state = stateAt(chunk.replica)
      // No later write of a replica has a later running time than an earlier one (see `WriterClocks.timeOf`).
      if (clocks.isPast(state.replica, chunk.firstNumber, chunk.earliestMs))
        left -= this.sweepChunk(chunk, state)
      else this.wait(state, chunk.earliestMs)
    }
    return true
  }

  /** Returns how many cells it has looked at. */
  private sweepChunk(chunk: OperationChunk, state: ReplicaState): number {
    const { operations } = this.partition.table
    let seen = 0
    chunk.earliestMs = Number.POSITIVE_INFINITY
    for (const stored of operations.cellsOf(chunk)) {
      seen += 1
      const untilMs = keptUntilMs(stored.cell)
      const isPast = this.isOperationPast(stored)
      if (isPast && this.mayRemoveId(stored)) {
        operations.remove(stored)
        this.removed += 1
        continue
      }
      if (!isPast) this.wait(state, untilMs)
      chunk.earliestMs = Math.min(chunk.earliestMs, untilMs)
    }
    return seen
  }

  private isOperationPast({ cell, replica }: StoredOperation): boolean {
    return this.partition.clocks.isPast(this.partition.replicaAt(replica), cell.number, keptUntilMs(cell))
  }

  private mayRemoveId({ cell: { key, namespace } }: StoredOperation): boolean {
    const { partition } = this
    if (partition.pendingOperation(namespace, key)) return false
    const cells = partition.table.operations.find(namespace, key)
    if (!cells.every((stored) => this.isOperationPast(stored))) return false
    return cells.length === 1 || this.mayForget({ partition, storage: namespace, operationId: key })
  }

  private wait(state: ReplicaState, untilMs: number): void {
    if (untilMs < (this.waiting.get(state) ?? Number.POSITIVE_INFINITY)) this.waiting.set(state, untilMs)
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
  const state = partition.replica(replica)
  for (const { cell } of state ? table.operations.after(state.index, 0) : [])
    if (cell.value[0] !== 0) earliest = Math.min(earliest, cell.value[0])
  return earliest
}
