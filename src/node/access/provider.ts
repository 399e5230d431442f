import { coreOf } from '../internals.js'
import { awaitFirstLoad } from '../lifecycle/first-load.js'
import type { MeshNode } from '../mesh-node.js'

/** What a provider that starts and stops a node of its own needs of it beyond its public API. */
export interface ProviderAccess {
  /** Waits for a bounded time until the server is ready. @throws NotRunningError, BackendUnreachableError */
  awaitFirstLoad(): Promise<void>
  /** The changed entries that the node has lost by stopping. */
  droppedWrites(): number
}

export function providerAccess(node: MeshNode): ProviderAccess {
  const core = coreOf(node)
  return { awaitFirstLoad: () => awaitFirstLoad(core), droppedWrites: () => core.droppedWrites }
}
