import type { RenamedIds } from '../../base/model/items/item-names.js'
import type { Environment } from '../../base/ports/environment.js'
import type { DurableState } from '../../durable/commit/durable-state.js'
import type { LedgerRecorder } from '../../items/storage/ledger-recorder.js'
import type { GossipDriver } from '../../mesh/gossip/gossip-driver.js'
import type { MeshView } from '../../mesh/membership/mesh-view.js'
import type { Succession } from '../../mesh/membership/retirement-folds.js'
import type { NodeConfig } from '../config/config.js'
import type { NodeEmitter } from '../node-events.js'

/** What the parts of a node are made from. */
export interface NodeParts {
  readonly config: NodeConfig
  readonly environment: Environment
  readonly durableState: DurableState
  readonly view: MeshView
  /** What items are called since they were renamed. The registry keeps it up to date. */
  readonly names: RenamedIds
  /** No linked server knows of a rename that is unknown here. */
  readonly knowsRenames: () => boolean
  /** What this server takes over of others that are gone for good. */
  readonly succession: Succession
  /** Undefined: no ledger is kept. */
  readonly recorder: LedgerRecorder | undefined
  readonly emitter: NodeEmitter
  readonly gossip: GossipDriver
  /** Whether own writes reach the journal: only then may rights and items move. */
  readonly canWrite: () => boolean
}
