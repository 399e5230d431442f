import type { ReplicaId } from '../../../../base/model/identity.js'
import type { RoundTuning } from '../../../../base/model/tuning.js'
import type { Partition } from '../../../../state/partition/partition.js'
import type { Peer } from '../peer.js'
import type { Place } from '../tier.js'

/** What rounds ask of the node around them. */
export interface RoundSurroundings {
  readonly clock: { monotonicMs(): number; wallMs(): number }
  readonly tuning: RoundTuning
  memberCount(): number
  /** Whether the server has a disk that the mesh does not give up by itself. */
  isLasting(server: string): boolean
}

/** What rounds ask of replication as well. They concern only the shared partition. */
export interface RoundPorts extends RoundSurroundings {
  readonly serverId: string
  readonly peers: ReadonlyMap<string, Peer>
  shared(): Partition
  place(): Place
  isMember(server: string): boolean
  after(delayMs: number, task: () => void): void
  /** The sequence number up to which the server has acknowledged this one's writes. */
  acknowledgedBy(server: string): number
  /** See `Patience.confirmer`. */
  confirmer(): Peer | undefined
  /** Sends the peer what it lacks of these replicas, in one delta each. */
  send(peer: Peer, replicas: ReadonlySet<ReplicaId>): void
}
