import type { ReplicaId } from '../../../base/model/identity.js'
import { CellSums } from '../../../state/partition/cell-sums.js'
import type { Partition } from '../../../state/partition/partition.js'

/** Cells of a replica that do not add up to the checksum kept of them. */
export interface AlteredCells {
  readonly partition: Partition
  readonly replica: ReplicaId
  /** What the cells add up to, at this moment. */
  readonly sum: number
}

/**
 * One scan of all cells of this server: adds up their hashes and compares the sums with the checksums that are kept
 * while cells change. Memory that flips a bit, or a defect, alters a cell without its checksum.
 */
export class CellCheck {
  private readonly waiting: CellSums[]

  constructor(partitions: Iterable<Partition>) {
    this.waiting = [...partitions].map((partition) => new CellSums(partition))
  }

  get isComplete(): boolean {
    return this.waiting.length === 0
  }

  /** Scans so many rows. Returns what is altered in a partition when its last row has been scanned. */
  work(rows: number): readonly AlteredCells[] {
    const sums = this.waiting.at(-1)
    sums?.walk(rows)
    if (!sums?.isComplete) return []
    this.waiting.pop()
    sums.close()
    const { partition } = sums
    return sums.altered().map(({ replica, sum }) => ({ partition, replica, sum }))
  }

  close(): void {
    for (const sums of this.waiting) sums.close()
    this.waiting.length = 0
  }
}
