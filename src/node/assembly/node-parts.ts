import type { RenamedIds } from '../../base/model/items/item-names.js'
import type { StoragePlace } from '../../base/model/storage-place.js'
import type { Environment } from '../../base/ports/environment.js'
import type { StorageCapacity } from '../../consensus/registry/capacity.js'
import type { DurableState } from '../../durable/commit/durable-state.js'
import type { DiskWatch } from '../../durable/health/disk-watch.js'
import type { LedgerRecorder } from '../../items/storage/ledger-recorder.js'
import type { GossipDriver } from '../../mesh/gossip/gossip-driver.js'
import type { MeshView } from '../../mesh/membership/mesh-view.js'
import type { Succession } from '../../mesh/membership/retirement-folds.js'
import type { Partition } from '../../state/partition/partition.js'
import type { NodeConfig } from '../config/config.js'
import type { NodeEmitter } from '../node-events.js'

/** The dependencies that most parts of a node share. */
export interface NodeParts {
  readonly config: NodeConfig
  readonly environment: Environment
  readonly durableState: DurableState
  readonly view: MeshView
  /** Maps renamed items to their current names. The registry keeps it up to date. */
  readonly names: RenamedIds
  /** Whether this server knows every rename that its linked peers know. */
  readonly knowsRenames: () => boolean
  /** The present limits of a storage. */
  readonly capacityOf: (place: StoragePlace) => StorageCapacity | undefined
  /** Says which retired servers this server must reclaim. */
  readonly succession: Succession
  readonly disk: DiskWatch
  /** Undefined if the node keeps no ledger. */
  readonly recorder: LedgerRecorder | undefined
  readonly emitter: NodeEmitter
  readonly gossip: GossipDriver
  /** Whether local writes can reach the journal, without which neither rights nor items may move. */
  readonly canWrite: () => boolean
  /** False while a standing report of this server may stand. */
  readonly isMerging: () => boolean
  /** Whether this server's standing is 'loading'. */
  readonly isLoading: () => boolean
  /** Whether this server has never loaded the partition. */
  readonly hasNotLoaded: (partition: Partition) => boolean
}
