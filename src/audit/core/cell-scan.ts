import type { ReplicaId } from '../../base/model/identity.js'
import type { CellRow } from '../../state/model/rows.js'
import type { PageCursor } from '../../state/packed/packed-cells.js'
import { bucketOf } from '../../state/partition/bucket-sums.js'
import type { Partition, ReplicaState } from '../../state/partition/partition.js'
import { isComplete } from '../../state/partition/replica-state.js'
import { itemKeyOf } from '../../state/table/grant-pages.js'
import { entryHashFor, hashCounterCell } from '../../state/table/hash.js'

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
  /** The sequence number of the last cell that was looked at. */
  private position = 0
  /** Undefined once the scan has ended. */
  private state: ReplicaState | undefined
  private readonly wanted: ReadonlySet<number>

  constructor(
    private readonly partition: Partition,
    private readonly replica: ReplicaId,
    buckets: readonly number[],
  ) {
    const state = partition.replica(replica)
    this.known = state && isComplete(state) ? state.known : 0
    this.state = state
    this.wanted = new Set(buckets)
  }

  isOf(partition: Partition, replica: ReplicaId, buckets: readonly number[]): boolean {
    if (partition !== this.partition || replica !== this.replica || buckets.length !== this.wanted.size)
      return false
    return buckets.every((bucket) => this.wanted.has(bucket))
  }

  get isComplete(): boolean {
    return this.isTruncated || this.state === undefined
  }

  /** @throws StorageDamagedError */
  work(cells: number): void {
    const { partition, state } = this
    if (this.isComplete) return
    let left = cells
    let isFull = false
    // After an error the scan counts as truncated.
    this.isTruncated = true
    if (state && partition.replica(this.replica) === state)
      partition.sleepers.forEachAfter(state, this.position, (number, cell) => {
        this.position = number
        const listed = typeof cell === 'number' ? this.ofRow(cell) : this.ofDormant(cell)
        isFull = listed !== undefined && this.cells.length === MAX_CELLS_LISTED
        if (listed && !isFull) this.cells.push(listed)
        return --left > 0 && !isFull
      })
    this.isTruncated = isFull
    if (left > 0 || isFull) this.state = undefined
  }

  private ofRow(row: CellRow): ListedCell | undefined {
    const { table } = this.partition
    const entry = table.entryOf(row)
    // Expiring cells are excluded from checksums, and have the hash 0.
    const hash = this.wanted.has(bucketOf(table.entryHashOf(entry))) ? table.hashOf(row) : 0
    if (hash === 0) return undefined
    const { kind, name: namespace } = table.namespaceOf(entry)
    return { kind, namespace, key: table.keyOf(entry), number: table.numberOf(row), hash }
  }

  private ofDormant(packed: PageCursor): ListedCell | undefined {
    const cell = this.partition.sleepers.cells.export(packed, packed.ordinal)
    const entryHash = entryHashFor(cell)
    if (!this.wanted.has(bucketOf(entryHash))) return undefined
    const { kind, namespace, number } = cell
    const hash = hashCounterCell(entryHash, cell)
    return { kind, namespace, key: itemKeyOf(cell), number, hash }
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
