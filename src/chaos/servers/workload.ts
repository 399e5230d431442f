import type { Environment } from '../../base/ports/environment.js'
import type { MeshNode } from '../../node/mesh-node.js'
import type { HistoryLine } from '../core/history/records.js'
import type { StartParams } from './messages.js'
import type { Witness } from './witness.js'

/** How long a workload waits for withdrawals to settle. The judge then fails those that have not. */
export const SETTLEMENT_TIMEOUT_MS = 60_000

/** The application that runs on a server: the clients of a chaos run, or the players of the demo. */
export interface Workload {
  /** How many operations this process has completed. */
  readonly completed: number
  /** Creates what all servers share. The harness calls this on one server, before `play`. */
  setUp?(): Promise<void>
  play(): void
  /** Starts no further operations, and waits for those in progress. */
  rest(): Promise<void>
  /** Finishes what faults have left open. The harness calls this when all faults have ended and all servers rest. */
  conclude(): Promise<void>
}

export interface WorkloadContext {
  readonly environment: Environment
  readonly node: MeshNode
  readonly witness: Witness
  readonly params: StartParams
  /** What earlier processes of this server wrote to its witness log. */
  readonly before: readonly HistoryLine[]
  /** The number in the id of their last operation. */
  readonly lastNumber: number
}
