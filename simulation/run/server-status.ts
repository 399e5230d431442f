import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { describePartition, type NodeStatus } from '../../src/node/status/status.js'
import type { Server } from '../cluster/server.js'

/** What checkers compare of a running node. The whole `NodeStatus` costs several times as much. */
export interface ServerStatus {
  readonly server: Server<MeshNode>
  readonly status: Pick<NodeStatus, 'journal' | 'numberingHeld' | 'partitions'>
}

export function statusOf(server: Server<MeshNode>, node: MeshNode): ServerStatus {
  const { committer, journalStatus, partitions } = coreOf(node).durableState
  const described = [...partitions.byName.values()].map((partition) =>
    describePartition(partition, committer.unnumberedEntries(partition)),
  )
  const { numberingHeld } = committer
  return { server, status: { journal: journalStatus, numberingHeld, partitions: described } }
}
