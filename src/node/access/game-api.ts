import type { StorageHost } from '../../items/storage/storage-host.js'
import { coreOf } from '../internals.js'
import { isStarting } from '../lifecycle/first-load.js'
import type { MeshNode } from '../mesh-node.js'
import type { NodeCore } from '../node-core.js'

/** What the game API needs of a node beyond its public API, to run each request once and to replay events. */
export interface GameApiAccess
  extends Omit<StorageHost, 'environment'>,
    Readonly<
      Pick<
        NodeCore,
        | 'config'
        | 'containerRunners'
        | 'disk'
        | 'disposable'
        | 'environment'
        | 'freshness'
        | 'moveGate'
        | 'off'
        | 'on'
        | 'partition'
        | 'partitions'
        | 'serverHold'
        | 'stopping'
      >
    > {
  readonly durableState: Pick<NodeCore['durableState'], 'ledger' | 'partitions' | 'requests'>
  readonly events: Pick<NodeCore['events'], 'absences' | 'server' | 'startLine'>
  readonly readiness: Pick<NodeCore['readiness'], 'standing'>
  readonly registry: Pick<NodeCore['registry'], 'containerFeed' | 'names'>
  readonly settlements: Pick<NodeCore['settlements'], 'of'>
}

export const gameApiAccess: (node: MeshNode) => GameApiAccess = coreOf

/** Whether a game should still wait before it uses the node, as `startServer` does. */
export function isNodeStarting(node: MeshNode): boolean {
  return isStarting(coreOf(node))
}
