import type { BackendSettings } from '../../node/config/backend-settings.js'
import type { ServerState } from '../processes/server-state.js'
import type { AuditRow } from './audit-verdict.js'

/** What the orchestrator and the game servers say to each other over Node's IPC channel. */

export interface StartParams {
  readonly clusterId: string
  readonly serverId: string
  /** Hex. Over the channel, so that it is in no process list. */
  readonly secret: string
  readonly dataDir: string
  readonly operationLog: string
  readonly structureLog: string
  readonly peers: readonly string[]
  /** The servers have no links, and share this instead. */
  readonly backend?: BackendSettings | undefined
  readonly seed: number
  readonly players: number
  /** This start founds the strong group of the mesh. */
  readonly found: boolean
}

export interface ShownQuantities {
  readonly state: ServerState
  /** The state's vector counts all that is shown: no own write was visible that had no number yet. */
  readonly isWhole: boolean
  /** [storage, item, quantity as a decimal string] */
  readonly rows: readonly (readonly [string, string, string])[]
}

/** Ids of all anchors and transfers that a server shows. */
export interface Structure {
  readonly anchors: readonly string[]
  readonly transfers: readonly string[]
}

// A type, since only that can stand for a table of methods.
export type Methods = {
  /** Starts the node; resolves with the address that others dial. */
  readonly start: { params: StartParams; result: { readonly address: string } }
  /** The players begin; they play until `rest`. */
  readonly play: { params: undefined; result: unknown }
  /** The players stop; resolves when everything they did is settled and durable. */
  readonly rest: { params: undefined; result: unknown }
  /** The builders stop; resolves when they have. The players play on, and transfers go on moving items. */
  readonly restBuilders: { params: undefined; result: unknown }
  readonly cut: { params: readonly string[]; result: unknown }
  /** Renames an item; the result says whether that is certain. */
  readonly rename: { params: { readonly from: string; readonly to: string }; result: boolean }
  readonly state: { params: undefined; result: ServerState }
  /** Everything visible, and the very state that shows it. */
  readonly quantities: { params: undefined; result: ShownQuantities }
  /** Items with withdrawals, of any server, that are not settled yet as seen here. */
  readonly unsettled: { params: undefined; result: number }
  /** Nothing is provisional any more: the last ones are written down, and all of it is durable. */
  readonly conclude: { params: undefined; result: unknown }
  readonly audit: { params: undefined; result: readonly AuditRow[] }
  readonly structure: { params: undefined; result: Structure }
  /** Transfers that nobody owns as seen here, and own ones that have not moved all there is for them to move. */
  readonly busyTransfers: { params: undefined; result: number }
  readonly stop: { params: undefined; result: unknown }
}

export interface Progress {
  /** Operations begun and settled by this process. */
  readonly operations: number
  readonly acknowledged: number
  /** Of the strong group, while it is known. */
  readonly leader?: { readonly term: number; readonly serverId: string }
}
