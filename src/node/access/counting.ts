import type { Holding } from '../../desk/desk-host.js'
import type { ItemParts } from '../../desk/save-reader.js'
import { coreOf } from '../internals.js'
import type { MeshNode } from '../mesh-node.js'
import { listStorages, scanHoldings } from '../status/storage-scan.js'

/** What `testGame` needs of a node to count every item. */
export interface CountingAccess {
  readonly itemParts: ItemParts
  /** Includes the items in transit between worlds. */
  holdings(): Iterable<Holding>
  storages(): ReturnType<typeof listStorages>
  wallMs(): number
  isLoading(): boolean
  /** Whether a take here would ask that server for rights. */
  canBorrowFrom(other: MeshNode): boolean
  /** Reconciles the saves that a crash has left open here, which would otherwise be loaded at some later moment. */
  reconcileStranded(timeoutMs: number): Promise<void>
}

export function countingAccess(node: MeshNode): CountingAccess {
  const core = coreOf(node)
  return {
    itemParts: core.saves.itemParts,
    holdings: () => scanHoldings(core),
    storages: () => listStorages(core),
    isLoading: () => core.saves.sessions.isLoggingIn,
    canBorrowFrom: (other) => core.settlements.reachable.has(coreOf(other).durableState.incarnation.replica),
    reconcileStranded: (timeoutMs) => core.saves.reconciler.reconcileWithin(timeoutMs),
    wallMs: () => core.environment.clock.wallMs(),
  }
}
