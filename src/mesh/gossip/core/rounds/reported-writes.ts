import type { Partition } from '../../../../state/partition/partition.js'
import type { PartitionRows } from '../messages.js'
import type { Peer } from '../peer.js'

/** A writer that runs has sent its moves ahead within this time, unless it is far away. */
const PATIENCE_MS = 50

export interface ReportedWritesPorts {
  readonly partitions: ReadonlyMap<string, Partition>
  after(delayMs: number, task: () => void): void
  /** Whether a read at a level waits for writes. */
  isReading(): boolean
  /** Sends the peer a digest, at which it sends all that this server lacks. */
  fetchFrom(peer: Peer): void
}

/**
 * Fetches the writes that a linked peer has reported to a read at a level. That peer may hold the first copy of a move whose writer
 * has stalled before its round, and the read would otherwise wait for anti-entropy.
 */
export class ReportedWrites {
  /** The latest answer of each peer, for `PATIENCE_MS` from its first. */
  private readonly reported = new Map<Peer, PartitionRows>()

  constructor(private readonly ports: ReportedWritesPorts) {}

  heard(peer: Peer, partitions: readonly PartitionRows[]): void {
    const shared = partitions.find(({ partition }) => partition === '')
    if (!shared || !this.lacksAny(shared)) return
    if (!this.reported.has(peer)) this.ports.after(PATIENCE_MS, () => this.check(peer))
    this.reported.set(peer, shared)
  }

  private check(peer: Peer): void {
    if (this.ports.isReading() && this.lacksAny(this.reported.get(peer)!)) this.ports.fetchFrom(peer)
    this.reported.delete(peer)
  }

  private lacksAny({ partition, rows }: PartitionRows): boolean {
    const hosted = this.ports.partitions.get(partition)!
    return rows.some(({ replica, sequence }) => hosted.known(replica) < sequence)
  }
}
