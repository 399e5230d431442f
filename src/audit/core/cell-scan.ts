import type { ReplicaId } from '../../base/model/identity.js'
import type { CellRow, ReplicaIndex } from '../../state/model/rows.js'
import { bucketOf } from '../../state/partition/cell-sums.js'
import type { Partition } from '../../state/partition/partition.js'
import { isComplete } from '../../state/partition/replica-state.js'

/**
 * The most cells that are listed to locate a difference. A mismatch is a rare defect, so the rest is not examined.
 */
export const MAX_CELLS_LISTED = 8192

/** One cell of a replica. Equal numbers with unequal hashes: the servers hold the same write with different content. */
export interface ListedCell {
  readonly kind: number
  readonly namespace: string
  readonly key: string
  readonly number: number
  readonly hash: number
}

/** Lists the cells of a replica in some buckets, in slices. */
export class CellScan {
  /** Every write up to this sequence number is in the list, or was overwritten by a later write that is. */
  readonly known: number
  readonly cells: ListedCell[] = []
  /** The list is full, so a cell that is not listed may still exist. */
  isTruncated = false
  private position = 0
  /** The row count when the scan began. Later rows hold later writes. */
  private readonly end: number
  private readonly index: ReplicaIndex | undefined
  private readonly wanted: ReadonlySet<number>

  constructor(
    private readonly partition: Partition,
    private readonly replica: ReplicaId,
    buckets: readonly number[],
  ) {
    const state = partition.replica(replica)
    this.known = state && isComplete(state) ? state.known : 0
    this.index = state?.index
    this.end = partition.table.cellEntry.length
    this.wanted = new Set(buckets)
  }

  isOf(partition: Partition, replica: ReplicaId, buckets: readonly number[]): boolean {
    if (partition !== this.partition || replica !== this.replica || buckets.length !== this.wanted.size)
      return false
    return buckets.every((bucket) => this.wanted.has(bucket))
  }

  get isComplete(): boolean {
    return this.isTruncated || this.index === undefined || this.position >= this.end
  }

  work(rows: number): void {
    const { table } = this.partition
    const end = Math.min(this.end, this.position + rows)
    for (; this.position < end && !this.isComplete; this.position++) {
      const row = this.position as CellRow
      const entry = table.entryOf(row)
      if (entry < 0 || table.replicaOf(row) !== this.index) continue
      if (!this.wanted.has(bucketOf(table.entryHashOf(entry)))) continue
      const hash = table.hashOf(row)
      // Expiring cells are excluded from checksums.
      if (hash === 0) continue
      if (this.cells.length === MAX_CELLS_LISTED) {
        this.isTruncated = true
        return
      }
      const { kind, name: namespace } = table.namespaceOf(entry)
      const key = table.keyOf(entry)
      this.cells.push({ kind, namespace, key, number: table.numberOf(row), hash })
    }
  }
}

/**
 * The cells in which two servers differ for certain, whatever has changed between the two lists. Either both hold the
 * same write with different content. Or one server lacks a write although it knows every write up to that number.
 */
export function differingCells(ours: CellList, theirs: CellList): ListedCell[] {
  const found: ListedCell[] = []
  const left = byEntry(ours)
  const right = byEntry(theirs)
  for (const [entry, cell] of left) {
    const other = right.get(entry)
    if (other ? other.number === cell.number && other.hash !== cell.hash : isMissing(cell, theirs))
      found.push(cell)
    else if (other && isOlder(other, cell, theirs)) found.push(cell)
    else if (other && isOlder(cell, other, ours)) found.push(other)
  }
  for (const [entry, cell] of right) if (!left.has(entry) && isMissing(cell, ours)) found.push(cell)
  return found
}

export interface CellList {
  readonly known: number
  readonly isTruncated: boolean
  readonly cells: readonly ListedCell[]
}

function isMissing({ number }: ListedCell, elsewhere: CellList): boolean {
  return !elsewhere.isTruncated && number <= elsewhere.known
}

/** Whether `list` holds the outdated `cell` although it claims to know the write `newer`. */
function isOlder(cell: ListedCell, newer: ListedCell, list: CellList): boolean {
  return cell.number < newer.number && newer.number <= list.known
}

function byEntry({ cells }: CellList): Map<string, ListedCell> {
  return new Map(cells.map((cell) => [`${cell.kind}:${cell.namespace}\n${cell.key}`, cell]))
}
