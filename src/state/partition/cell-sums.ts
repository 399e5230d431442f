import type { ReplicaId } from '../../base/model/identity.js'
import type { CellRow } from '../model/rows.js'
import { AUDIT_BUCKETS, addToSums, emptySums, totalOf } from './bucket-sums.js'
import type { CellWatcher } from './cell-watchers.js'
import type { Partition, ReplicaState } from './partition.js'
import { isComplete } from './replica-state.js'

/** The number of past sums kept per replica, which is about one second's worth for a writer at full load. */
export const MAX_SUMS_REMEMBERED = 1024

/** What a partition holds of one replica: everything up to `known`, with the sum of its cells' hashes. */
export interface ReplicaSum {
  readonly replica: ReplicaId
  readonly known: number
  readonly sum: number
}

/**
 * Recomputes each replica's checksum from its cells, independently of the incrementally maintained one. It scans the
 * rows in slices and tracks writes to rows that it has already passed. Once the scan is complete, the sums are exact
 * at every moment, however busy the partition is. Dormant cells are not read: their file has checksums of its own, and
 * their sums are kept beside it.
 */
export class CellSums implements CellWatcher {
  /** The rows below this position have been counted. */
  private position = 0
  /** By replica index: the sum of each bucket, followed by the total. */
  private readonly sums: (Int32Array | undefined)[] = []
  /** By replica index: a map from sequence number to the sum at the moment when `known` reached that number. */
  private readonly history: (Map<number, number> | undefined)[] = []

  constructor(readonly partition: Partition) {
    partition.watchers.add(this)
  }

  /** Stops watching the partition. */
  close(): void {
    this.partition.watchers.delete(this)
  }

  get isComplete(): boolean {
    return this.position === Number.POSITIVE_INFINITY
  }

  get cellsCounted(): number {
    return Math.min(this.position, this.partition.table.cellEntry.length)
  }

  /** Scans the next `rows` rows. */
  walk(rows: number): void {
    if (this.isComplete) return
    const { length } = this.partition.table.cellEntry
    const end = Math.min(length, this.position + rows)
    for (let row = this.position as CellRow; row < end; row++) this.count(row, 1)
    this.position = end
    if (end < length) return
    this.position = Number.POSITIVE_INFINITY
    for (const state of this.partition.replicas()) this.advanced(state)
  }

  /** The replicas whose state is exact (invariant D3), at this moment. */
  current(): ReplicaSum[] {
    return this.partition
      .replicas()
      .filter(isThere)
      .map((state) => ({ replica: state.replica, known: state.known, sum: this.sumOf(state) }))
  }

  /** Returns the sum at the moment when the replica stood at `known`, or undefined if no such moment is recorded. */
  sumAt(replica: ReplicaId, known: number): number | undefined {
    const state = this.partition.replica(replica)
    return state && this.history[state.index]?.get(known)
  }

  /** The sums of a replica's buckets at this moment; undefined unless its state is exact. */
  buckets(replica: ReplicaId): { readonly known: number; readonly sums: Int32Array } | undefined {
    const state = this.partition.replica(replica)
    if (!state || !isThere(state)) return undefined
    const [awake, dormant] = [this.sums[state.index], this.dormantSums(state)]
    const sums = new Int32Array(AUDIT_BUCKETS).map((_, at) => (awake?.[at] ?? 0) + (dormant?.[at] ?? 0))
    return { known: state.known, sums }
  }

  /** Replicas whose cells do not add up to the checksum that is kept of them, and what they add up to. */
  altered(): { readonly replica: ReplicaId; readonly sum: number }[] {
    return this.partition
      .replicas()
      .map((state) => ({ state, sum: this.sumOf(state) }))
      .filter(({ state, sum }) => sum !== state.checksum)
      .map(({ state, sum }) => ({ replica: state.replica, sum }))
  }

  leaving(row: CellRow): void {
    if (row < this.position) this.count(row, -1)
  }

  entered(row: CellRow): void {
    if (row < this.position) this.count(row, 1)
  }

  moved(row: CellRow, sign: 1 | -1): void {
    if (row < this.position) this.count(row, sign)
  }

  advanced(state: ReplicaState): void {
    if (!this.isComplete || !isThere(state)) return
    let history = this.history[state.index]
    if (!history) {
      history = new Map()
      this.history[state.index] = history
    }
    history.set(state.known, this.sumOf(state))
    if (history.size > MAX_SUMS_REMEMBERED) history.delete(history.keys().next().value!)
  }

  dropped({ index }: ReplicaState): void {
    this.sums[index] = undefined
    this.history[index] = undefined
  }

  private sumOf(state: ReplicaState): number {
    return (totalOf(this.sums[state.index]) + totalOf(this.dormantSums(state))) | 0
  }

  private dormantSums(state: ReplicaState): Int32Array | undefined {
    return this.partition.sleepers.cells.findWriter(state)?.sums
  }

  private count(row: CellRow, sign: 1 | -1): void {
    const { table } = this.partition
    const entry = table.entryOf(row)
    if (entry < 0) return
    const index = table.replicaOf(row)
    const sums = this.sums[index] ?? emptySums()
    this.sums[index] = sums
    addToSums(sums, table.entryHashOf(entry), sign * table.hashOf(row))
  }
}

function isThere(state: ReplicaState): boolean {
  return state.known > 0 && isComplete(state)
}
