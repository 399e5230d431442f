import { FIRST_EPOCH } from '../../consensus/group/raft-records.js'
import { founding } from '../../consensus/raft/raft-node.js'
import { coreOf } from '../internals.js'
import type { MeshNode } from '../mesh-node.js'
import type { NodeCore } from '../node-core.js'

/** What a restore does to the offline node that it starts on a backup. */
export interface RestoreAccess {
  readonly directory: Pick<NodeCore['directory'], 'get'>
  readonly config: Pick<NodeCore['config'], 'disposable'>
  readonly view: Pick<NodeCore['view'], 'isDisposable' | 'otherServers'>
  readonly durableState: Pick<
    NodeCore['durableState'],
    'committer' | 'incarnation' | 'raftDisk' | 'takeNewIncarnation'
  >
  readonly retirements: Pick<NodeCore['retirements'], 'markRestored'>
}

export const restoreAccess: (node: MeshNode) => RestoreAccess = coreOf

/**
 * Gives an offline node a Raft group that its next start can recover. The option `found` would not do, because a server
 * that has run before founds nothing until its peers have reported.
 */
export async function recordEmptyGroup(node: MeshNode): Promise<void> {
  const { durableState, strong } = coreOf(node)
  const { incarnation, raftDisk } = durableState
  const { hardState, snapshot: start } = founding(incarnation.replica)
  const records = [
    raftDisk.enterGroup({
      groupId: strong.newGroupId(),
      epoch: FIRST_EPOCH,
      node: incarnation.replica,
      start,
    }),
    // The recovery writes its entries in the present term, and no entry may have the term 0.
    ...raftDisk.persist({ ...hardState, term: 1 }, []),
  ]
  await durableState.whenDurable(durableState.append(records))
}
