import type { StorageHost } from '../../items/storage/storage-host.js'
import { coreOf } from '../internals.js'
import type { MeshNode } from '../mesh-node.js'
import type { NodeCore } from '../node-core.js'

/** What imports, rollbacks and the provider's counters need in order to write cells of their own. */
export interface WriteAccess
  extends Omit<StorageHost, 'environment'>,
    Pick<
      NodeCore,
      | 'changedHere'
      | 'config'
      | 'disposable'
      | 'environment'
      | 'moveGate'
      | 'partition'
      | 'readiness'
      | 'recorder'
      | 'requireLoaded'
    > {
  readonly durableState: Pick<NodeCore['durableState'], 'partitions' | 'runningTime'>
  readonly settlements: Pick<NodeCore['settlements'], 'of'>
}

export const writeAccess: (node: MeshNode) => WriteAccess = coreOf
