import type { BackendSettings } from '../../node/config/backend-settings.js'
import type { FinalRead } from '../core/history/records.js'
import type { ServerState } from '../processes/server-state.js'
import type { DiskCondition } from './faulty-disk.js'

/** What the harness and a game server under chaos say to each other over Node's IPC channel. */

export interface StartParams {
  readonly clusterId: string
  readonly serverId: string
  /** Hex. Over the channel, so that it is in no process list. */
  readonly secret: string
  readonly dataDir: string
  /** Outside of the data directory: what its clients did and saw. */
  readonly witnessLog: string
  /** Beginning of the run, by the clock that all processes of the machine share. */
  readonly originMs: number
  /** The address that this server gives the others. Only the routes lead there. */
  readonly advertise: string
  /** Where to dial instead, by advertised address: a proxy for each way between two servers. */
  readonly routes: Readonly<Record<string, string>>
  /** Instead of links. Its address is that of a proxy. */
  readonly backend?: BackendSettings
  /** It speaks the protocol version before: as the built package in this directory, or with '' as this one. */
  readonly previous?: string | undefined
  readonly isClone?: boolean
  readonly seed: number
  /** This start founds the strong group of the mesh. */
  readonly found: boolean
  /** Operations that a killed process left unfinished are made again, by the same ids. Not after a lost disk. */
  readonly isToRepeat: boolean
}

export interface Progress {
  /** Operations begun and ended by the clients of this process. */
  readonly operations: number
}

// A type, since only that can stand for a table of methods.
export type Methods = {
  /** Starts the node; resolves with the port at which it listens. */
  readonly start: { params: StartParams; result: { readonly port: number | undefined } }
  /** Creates what the clients of all servers share. */
  readonly setUp: { params: undefined; result: unknown }
  /** The clients begin; they work until `rest`. */
  readonly play: { params: undefined; result: unknown }
  /** The clients stop; resolves when all that they began has ended, and is settled and durable. */
  readonly rest: { params: undefined; result: unknown }
  /** Finishes what faults have left open, once all servers rest. */
  readonly conclude: { params: undefined; result: unknown }
  readonly state: { params: undefined; result: ServerState }
  /** How many different events its subscriber has got, in all starts. */
  readonly events: { params: undefined; result: number }
  readonly read: {
    params: undefined
    result: Pick<FinalRead, 'quantities' | 'anchors' | 'transfers' | 'state'>
  }
  /** Sets the wall clock of the server off. */
  readonly clock: { params: { readonly offsetMs: number }; result: unknown }
  /** These three give a count of what the fault has met: writes, bytes, ticks. */
  readonly disk: { params: DiskCondition; result: number }
  readonly tear: { params: undefined; result: number }
  readonly slowTicks: { params: boolean; result: number }
  /** These two give false when the mesh refuses for now. */
  readonly retire: { params: string; result: boolean }
  readonly takeOver: { params: undefined; result: boolean }
  readonly stop: { params: undefined; result: unknown }
}
