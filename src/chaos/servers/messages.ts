import type { BackendSettings } from '../../node/config/backend-settings.js'
import type { Inventory, Items } from '../core/history/plays.js'
import type { FinalRead, Recovery } from '../core/history/records.js'
import type { GameSettings } from '../players/chaos-game.js'
import type { Character } from '../players/habits.js'
import type { Errand } from '../players/hosted-players.js'
import type { StoreCondition } from '../players/store-faults.js'
import type { ServerState } from '../processes/server-state.js'
import type { AddedKind } from '../script.js'
import type { DiskCondition } from './faulty-disk.js'

/** What the harness tells a server process when it starts it. */

export interface StartParams {
  readonly clusterId: string
  readonly serverId: string
  /** The cluster secret in hex. It is sent over IPC so that it does not appear in the process list. */
  readonly secret: string
  readonly dataDir: string
  /** The path of the witness log, which is outside the data directory so that disk faults leave it intact. */
  readonly witnessLog: string
  /** Beginning of the run, by the clock that all processes of the machine share. */
  readonly originMs: number
  /** The address that this server advertises. Other servers reach it only through their routes. */
  readonly advertise: string
  /** The proxy to dial for each advertised address. */
  readonly routes: Readonly<Record<string, string>>
  /** The backend that replaces the links, with the address of a proxy. */
  readonly backend?: BackendSettings
  /** The directory of the built package that the server runs in place of this one. */
  readonly previous?: string | undefined
  /** Whether tiers begin at three servers, with at most three voters, so that a small mesh has edges. */
  readonly hasTiers?: boolean
  /** Without it, the server is a bare node, and has no players. */
  readonly game?: GameSettings
  /** See `Scenario`. */
  readonly oldVaults?: number | undefined
  readonly copiesPacks?: boolean | undefined
  readonly isKeeper: boolean
  /** Whether the server never votes. */
  readonly isMember?: boolean
  readonly added?: AddedKind | undefined
  readonly isClone?: boolean
  readonly seed: number
  /** This start founds the strong group of the mesh. */
  readonly found: boolean
  /**
   * Whether to retry the operations that a killed process left unfinished, under the same ids. This is false after a
   * lost disk.
   */
  readonly isToRepeat: boolean
}

export interface Progress {
  /** How many operations this process has completed. */
  readonly operations: number
}

// This is a type alias because an interface cannot satisfy the index signature of `MethodTable`.
export type Methods = {
  /** Starts the node; resolves with the port at which it listens. */
  readonly start: { params: StartParams; result: { readonly port: number | undefined } }
  /** Creates what the clients of all servers share. */
  readonly setUp: { params: undefined; result: unknown }
  /** Starts the workload, which runs until `rest`. */
  readonly play: { params: undefined; result: unknown }
  /** Stops the workload, and resolves when its operations have ended and are durable. */
  readonly rest: { params: undefined; result: unknown }
  /** Finishes what faults have left open, once all servers rest. */
  readonly conclude: { params: undefined; result: unknown }
  /** Resolves when the node is ready. */
  readonly ready: { params: undefined; result: unknown }
  readonly hasCopiedPacks: { params: undefined; result: boolean }
  readonly recovery: { params: undefined; result: Recovery }
  /** Counts the players' open sessions. */
  readonly sessions: { params: undefined; result: number }
  readonly state: { params: undefined; result: ServerState }
  /** Counts the distinct events that the server's subscriber has received, across restarts. */
  readonly events: { params: undefined; result: number }
  readonly read: {
    params: undefined
    result: Pick<FinalRead, 'quantities' | 'anchors' | 'transfers' | 'state'>
  }
  /** Shifts the wall clock of the server. */
  readonly clock: { params: { readonly offsetMs: number }; result: unknown }
  /** These three return how many writes, bytes or ticks the fault has affected. */
  readonly disk: { params: DiskCondition; result: number }
  readonly tear: { params: undefined; result: number }
  readonly slowTicks: { params: boolean; result: number }
  /** These two return false if the mesh refuses for now. */
  readonly retire: { params: string; result: boolean }
  readonly reclaim: { params: undefined; result: boolean }
  readonly stop: { params: undefined; result: unknown }
  /** Leaves the mesh, and returns why that has failed, or null. */
  readonly depart: { params: undefined; result: string | null }
  /** Adds the routes to a new server. */
  readonly routes: { params: StartParams['routes']; result: unknown }
  /** Whether the hold of a backup is under way. */
  readonly isHeld: { params: undefined; result: boolean }
  /** Counts the unreconciled saves that have no session. */
  readonly unreconciled: { params: undefined; result: number }
  /** These eight are the methods of `HostedPlayers`. */
  readonly logIn: { params: Character; result: string | null }
  readonly logOut: { params: string; result: unknown }
  readonly handAround: { params: undefined; result: string[] }
  readonly strandMoves: { params: readonly string[]; result: boolean }
  readonly loadChunk: { params: undefined; result: unknown }
  readonly countChunk: { params: undefined; result: Items }
  readonly errand: { params: Errand; result: boolean }
  readonly count: { params: Character; result: Inventory | null }
  /** These two are `StoreFaults.set` and `ChaosGame.fillPool`. */
  readonly store: { params: StoreCondition; result: number }
  readonly fillPool: { params: undefined; result: unknown }
}
