import { MemoryBackend } from '../../backends/memory/memory-backend.js'
import { FIRST_EPOCH } from '../../consensus/group/raft-records.js'
import { founding } from '../../consensus/raft/raft-node.js'
import type { MeshNodeOptions } from '../config/config.js'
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
  readonly freshness: Pick<NodeCore['freshness'], 'isCurrent'>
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

/** The options with which an offline node writes its strong keys to an empty backend of this name, which ends with the process. */
export function scratchBackend(name: string): Partial<MeshNodeOptions> {
  const memory = new MemoryBackend()
  return { backend: { name, connect: (options) => memory.connect(options) }, strongKeys: 'backend' }
}
