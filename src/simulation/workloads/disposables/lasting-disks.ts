import type { ReplicaId } from '../../../base/model/identity.js'
import { coreOf } from '../../../node/internals.js'
import type { MeshNode } from '../../../node/mesh-node.js'
import type { Run } from '../../run/run.js'

/** A version vector of the shared partition. */
export type Vector = Map<ReplicaId, number>

/** Returns all that a server has written or merged. Its latest writes are added when they get their numbers. */
export function seenBy(node: MeshNode): Vector {
  const { durableState } = coreOf(node)
  const { shared } = durableState.partitions
  const seen = new Map(shared.replicas().map(({ known, replica }) => [replica, known]))
  durableState
    .groupOf(shared)
    .numbered.wait()
    .then(
      ({ number, replica }) => seen.set(replica, number),
      // The node has stopped, and stores no further save.
      () => undefined,
    )
  return seen
}

/** Remembers what the disk of each lasting server holds, also while that server is down. */
export class LastingDisks {
  private readonly held: readonly Vector[]

  constructor(private readonly run: Run) {
    this.held = run.members.map(() => new Map())
  }

  /** Call it before a lasting server goes down. */
  look(): void {
    for (const { name, node, number } of this.run.members) {
      if (!node) continue
      const { durableState, gossip } = coreOf(node)
      const held = this.held[number]!
      for (const { known, replica } of durableState.partitions.shared.replicas()) {
        // A server numbers its own writes only when they are durable.
        const isOwn = replica === durableState.incarnation.replica
        const durable = isOwn ? known : gossip.replicator.acknowledgements.get(name, '', replica)
        held.set(replica, Math.max(durable, held.get(replica) ?? 0))
      }
    }
  }

  /** Whether one server holds all of it. The writes of a released replica are part of its successor's. */
  holds(seen: Vector): boolean {
    this.look()
    const isReleased = (replica: ReplicaId) =>
      this.run.members.some(
        ({ node }) => node && coreOf(node).durableState.partitions.shared.folds.isReleased(replica),
      )
    return this.held.some((held) =>
      [...seen].every(([replica, number]) => (held.get(replica) ?? 0) >= number || isReleased(replica)),
    )
  }
}
