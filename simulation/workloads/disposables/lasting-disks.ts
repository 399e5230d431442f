import { type ReplicaId, serverOfReplica } from '../../../src/base/model/identity.js'
import { SHARED_PARTITION } from '../../../src/durable/commit/partitions.js'
import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import type { Run } from '../../run/run.js'

type Vector = Map<ReplicaId, number>

/** Version vectors by partition. */
export type Seen = Map<string, Vector>

/** Returns all that a server has written or merged. Its latest writes are added when they get their numbers. */
export function seenBy(node: MeshNode): Seen {
  const { durableState } = coreOf(node)
  const seen: Seen = new Map()
  for (const partition of durableState.partitions.byName.values()) {
    const vector = new Map(partition.replicas().map(({ known, replica }) => [replica, known]))
    seen.set(partition.name, vector)
    durableState
      .groupOf(partition)
      .numbered.wait()
      .then(
        ({ number, replica }) => vector.set(replica, number),
        // The node has stopped, and stores no further save.
        () => undefined,
      )
  }
  return seen
}

/** Remembers what the disk of each lasting server holds, also while that server is down. */
export class LastingDisks {
  private readonly held: readonly Seen[]

  constructor(private readonly run: Run) {
    this.held = run.members.map(() => new Map())
  }

  /** Call it before a lasting server goes down. */
  look(): void {
    for (const { name, node, number } of this.run.members) {
      if (!node) continue
      const { durableState, gossip } = coreOf(node)
      for (const partition of durableState.partitions.byName.values()) {
        const held: Vector = this.held[number]!.get(partition.name) ?? new Map()
        this.held[number]!.set(partition.name, held)
        for (const { known, replica } of partition.replicas()) {
          // A server numbers its own writes only when they are durable.
          const isOwn = replica === durableState.incarnation.replica
          const durable = isOwn
            ? known
            : gossip.replicator.acknowledgements.get(name, partition.name, replica)
          held.set(replica, Math.max(durable, held.get(replica) ?? 0))
        }
      }
    }
  }

  /**
   * Whether one server holds all of each partition, or each writer of a world is a lasting server that holds its own writes. The
   * writes of a released replica are part of its successor's.
   */
  holds(seen: Seen): boolean {
    this.look()
    return [...seen].every(([partition, vector]) => {
      const isReleased = (replica: ReplicaId) =>
        this.run.members.some(
          ({ node }) => node && coreOf(node).partition(partition)?.folds.isReleased(replica),
        )
      const holds = (held: Seen | undefined, [replica, number]: [ReplicaId, number]) =>
        (held?.get(partition)?.get(replica) ?? 0) >= number || isReleased(replica)
      const diskOf = (replica: ReplicaId) =>
        this.held[this.run.options.names.indexOf(serverOfReplica(replica))]
      if (partition !== SHARED_PARTITION && [...vector].every((row) => holds(diskOf(row[0]), row)))
        return true
      return this.held.some((held) => [...vector].every((row) => holds(held, row)))
    })
  }
}
