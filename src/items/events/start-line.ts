import type { SyncEvent } from '../../base/model/event.js'
import type { ReplicaId } from '../../base/model/identity.js'
import type { Clock } from '../../base/ports/environment.js'
import { MAX_CLOCK_OFFSET_MS } from '../../mesh/gossip/core/mesh-time.js'
import type { Partition } from '../../state/partition/partition.js'

export interface StartLineOptions {
  readonly clock: Clock
  readonly shared: Partition
  /** The time on which the servers agree, with which they stamp their events. */
  readonly meshTimeMs: () => number
  readonly isReady: () => boolean
}

/** Tells the events that were published before this node's start from those since. */
export class StartLine {
  private readonly startedMs: number
  private readonly replica: ReplicaId
  /** The last write of the earlier runs. Every run writes its member cell, which comes after that. */
  private readonly lastEarlierWrite: number

  constructor(private readonly options: StartLineOptions) {
    this.startedMs = options.clock.monotonicMs()
    this.replica = options.shared.ownReplica.replica
    this.lastEarlierWrite = options.shared.ownReplica.known
  }

  /** Causality decides if it can, since no clock is needed for that. An event from behind a split has only its time. */
  isEarlier(event: SyncEvent): boolean {
    if (this.followsOwnWrite(event)) return false
    const { clock, isReady, meshTimeMs } = this.options
    const startMs = meshTimeMs() - Math.ceil(clock.monotonicMs() - this.startedMs)
    // A ready server has the backlog of its peers, and must not lose a new event to a publisher's clock that is a little behind.
    return event.timestampMs < startMs - (isReady() ? MAX_CLOCK_OFFSET_MS : 0)
  }

  /** Whether the publisher had seen a write of this run. The clock of a world counts other writes than the member cell. */
  private followsOwnWrite({ vectorClock, world }: SyncEvent): boolean {
    const { replica } = this.options.shared.ownReplica
    const earlier = replica === this.replica ? this.lastEarlierWrite : 0
    return world === undefined && (vectorClock[replica] ?? 0) > earlier
  }
}
