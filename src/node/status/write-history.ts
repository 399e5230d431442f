import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { Partition, ReplicaState } from '../../state/partition/partition.js'
import type { NodeCore } from '../node-core.js'

/** The samples that are kept for each partition. Beyond that every second one is dropped, which coarsens old lags. */
export const MAX_WRITE_SAMPLES = 1_024

/** How far a peer's journal is behind this server's own writes. */
export interface Lag {
  readonly writes: number
  /** The age of the oldest of those writes, to within the interval between samples. */
  readonly ms: number
}

interface Samples {
  readonly replica: ReplicaId
  points: { readonly known: number; readonly atMs: number }[]
}

/** Samples the version vectors, which gives lag in seconds and write rates at no cost to the write path. */
export class WriteHistory {
  /**
   * By server, the replicated writes that this one has made or received since the first sample. A server is removed when
   * it is no member any more.
   */
  readonly writesBy = new Map<string, number>()
  /** How far the writes of each replica have been counted. A row goes with its replica. */
  private readonly counted = new WeakMap<ReplicaState, number>()
  /** The samples of each partition, which are thinned beyond `MAX_WRITE_SAMPLES`. */
  private readonly own = new WeakMap<Partition, Samples>()
  private hasSampled = false

  constructor(private readonly core: NodeCore) {}

  sample(): void {
    const members = new Set(this.core.view.holders())
    for (const server of this.writesBy.keys()) if (!members.has(server)) this.writesBy.delete(server)
    // A member that has not written yet counts too, or its first writes would be missing from every rate.
    for (const server of members) if (!this.writesBy.has(server)) this.writesBy.set(server, 0)
    for (const partition of this.core.partitions()) {
      for (const state of partition.replicas()) {
        const server = serverOfReplica(state.replica)
        const before = this.counted.get(state) ?? (this.hasSampled ? 0 : state.known)
        this.counted.set(state, Math.max(before, state.known))
        if (members.has(server))
          this.writesBy.set(server, (this.writesBy.get(server) ?? 0) + Math.max(0, state.known - before))
      }
      this.sampleOwn(partition)
    }
    this.hasSampled = true
  }

  /** The lag of every other server, over the partitions that both host. */
  lags(): Map<string, Lag> {
    const { config, environment, gossip, view } = this.core
    const nowMs = environment.clock.monotonicMs()
    const lags = new Map<string, Lag>()
    for (const partition of this.core.partitions()) {
      const { known, replica } = partition.ownReplica
      for (const server of view.holders(partition.name)) {
        if (server === config.serverId) continue
        const held = gossip.replicator.acknowledgements.get(server, partition.name, replica)
        // Acknowledgements are not journalled, so nothing is known about a peer that has been away since the start.
        if (held === 0 && gossip.membership.status(server) === 'unknown') continue
        const oldest = this.own.get(partition)?.points.find((point) => point.known > held)
        const { writes, ms } = lags.get(server) ?? { writes: 0, ms: 0 }
        lags.set(server, {
          writes: writes + Math.max(0, known - held),
          ms: Math.max(ms, Math.round(nowMs - (oldest?.atMs ?? nowMs))),
        })
      }
    }
    return lags
  }

  private sampleOwn(partition: Partition): void {
    const { known, replica } = partition.ownReplica
    const before = this.own.get(partition)
    const samples = before?.replica === replica ? before : { replica, points: [] }
    this.own.set(partition, samples)
    if (known <= (samples.points.at(-1)?.known ?? 0)) return
    samples.points.push({ known, atMs: this.core.environment.clock.monotonicMs() })
    const { acknowledgements } = this.core.gossip.replicator
    const others = this.core.view
      .holders(partition.name)
      .filter((server) => server !== this.core.config.serverId)
    const heldByAll = Math.min(
      ...others.map((server) => acknowledgements.get(server, partition.name, replica)),
    )
    const isCrowded = samples.points.length > MAX_WRITE_SAMPLES
    samples.points = samples.points.filter(
      (point, index) => point.known > heldByAll && !(isCrowded && index % 2 === 1),
    )
  }
}
