import { coreOf } from '../internals.js'
import type { MeshNode } from '../mesh-node.js'
import type { ItemParts } from '../players/save-reader.js'
import { type Holding, listStorages, scanHoldings } from '../status/storage-scan.js'

/** What `testGame` needs of a node to count every item. */
export interface CountingAccess {
  readonly itemParts: ItemParts
  /** Includes the items in transit between worlds. */
  holdings(): Iterable<Holding>
  storages(): ReturnType<typeof listStorages>
  wallMs(): number
  isLoading(): boolean
}

export function countingAccess(node: MeshNode): CountingAccess {
  const core = coreOf(node)
  return {
    itemParts: core.saves.itemParts,
    holdings: () => scanHoldings(core),
    storages: () => listStorages(core),
    isLoading: () => core.saves.sessions.isLoggingIn,
    wallMs: () => core.environment.clock.wallMs(),
  }
}
