import { coreOf } from '../internals.js'
import type { MeshNode } from '../mesh-node.js'
import type { NodeCore } from '../node-core.js'

/** What a restore does to the offline node that it starts on a backup. */
export interface RestoreAccess {
  readonly config: Pick<NodeCore['config'], 'disposable'>
  readonly durableState: Pick<
    NodeCore['durableState'],
    'committer' | 'incarnation' | 'raftDisk' | 'takeNewIncarnation'
  >
  readonly retirements: Pick<NodeCore['retirements'], 'markRestored'>
}

export const restoreAccess: (node: MeshNode) => RestoreAccess = coreOf
