import type { ReplicaId } from '../../../base/model/identity.js'
import { CellSums } from '../../../state/partition/cell-sums.js'
import type { Partition } from '../../../state/partition/partition.js'

/** A replica whose cell hashes do not add up to its running checksum. */
export interface AlteredCells {
  readonly partition: Partition
  readonly replica: ReplicaId
  /** What the cells add up to, at this moment. */
  readonly sum: number
}

/**
 * One scan of all local cells, which recomputes each replica's checksum and compares it with the running one. A bit
 * flip or a defect changes a cell without updating the running checksum.
 */
export class CellCheck {
  private readonly waiting: CellSums[]

  constructor(partitions: Iterable<Partition>) {
    this.waiting = [...partitions].map((partition) => new CellSums(partition))
  }

  get isComplete(): boolean {
    return this.waiting.length === 0
  }

  /** Scans up to `rows` rows. Returns a partition's altered replicas once its last row has been scanned. */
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
