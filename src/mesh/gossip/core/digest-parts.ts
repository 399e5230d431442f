import type { ReplicaId } from '../../../base/model/identity.js'
import type { Partition } from '../../../state/partition/partition.js'
import {
  type DigestMessage,
  type DigestRow,
  MAX_DIGEST_ROWS,
  type PartitionRows,
  type ReplicaRow,
} from './messages.js'

/** Whether this server hosts the partition, and knows the replica in it. */
export interface KnownRows {
  hosts(partition: string): boolean
  knows(partition: string, replica: ReplicaId): boolean
}

export function knownRows(partitions: ReadonlyMap<string, Partition>): KnownRows {
  return {
    hosts: (partition) => partitions.has(partition),
    knows: (partition, replica) => partitions.get(partition)?.replica(replica) !== undefined,
  }
}

/**
 * Reassembles a list of rows that was sent in several messages. Rows of locally known replicas are all kept, which
 * local state bounds. At most `MAX_DIGEST_ROWS` rows of unknown replicas are kept, and `isCut` reports any that were
 * dropped. An overlong list does not close the link, because each exchange makes more replicas known.
 */
export class RowParts<Row extends ReplicaRow = ReplicaRow> {
  isCut = false
  private unknown = 0
  /** The rows of one digest. Beyond `MAX_DIGEST_ROWS` unknown replicas, the rest come with later digests. */
  private readonly rows = new Map<string, Map<ReplicaId, Row>>()

  constructor(private readonly known: KnownRows) {}

  add(parts: readonly PartitionRows<Row>[]): void {
    for (const { partition, rows } of parts) {
      if (!this.known.hosts(partition)) continue
      let joined = this.rows.get(partition)
      if (!joined) {
        joined = new Map()
        this.rows.set(partition, joined)
      }
      for (const row of rows) {
        if (!joined.has(row.replica) && !this.mayAdd(partition, row.replica)) continue
        joined.set(row.replica, row)
      }
    }
  }

  get partitions(): PartitionRows<Row>[] {
    return [...this.rows].map(([partition, rows]) => ({ partition, rows: [...rows.values()] }))
  }

  private mayAdd(partition: string, replica: ReplicaId): boolean {
    if (this.known.knows(partition, replica)) return true
    if (this.unknown >= MAX_DIGEST_ROWS) {
      this.isCut = true
      return false
    }
    this.unknown += 1
    return true
  }
}

/** The parts of a digest that have come, for `collectParts`. */
export interface DigestParts {
  digestParts: RowParts<DigestRow> | undefined
}

/** The whole digest once its last part has come. */
export function collectParts(
  holder: DigestParts,
  message: DigestMessage,
  known: KnownRows,
): DigestMessage | undefined {
  const parts = holder.digestParts ?? new RowParts<DigestRow>(known)
  parts.add(message.partitions)
  holder.digestParts = message.more ? parts : undefined
  return message.more ? undefined : { ...message, partitions: parts.partitions }
}
