import type { SubscriberRecord } from '../../durable/subscribers/subscriber-log.js'
import { coreOf } from '../internals.js'
import { awaitFirstLoad } from '../lifecycle/first-load.js'
import type { MeshNode } from '../mesh-node.js'

/** What a provider that starts and stops a node of its own needs of it beyond its public API. */
export interface ProviderAccess {
  /** Waits for a bounded time until the server is ready. @throws NotRunningError, BackendUnreachableError */
  awaitFirstLoad(): Promise<void>
  /** The changed entries that the node has lost by stopping. */
  droppedWrites(): number
  /** The positions of the named subscribers, which are final once the node has stopped. */
  subscribers(): readonly SubscriberRecord[]
  /** Lets the named subscribers go on where they were on an earlier node. */
  adoptSubscribers(records: readonly SubscriberRecord[]): void
}

export function providerAccess(node: MeshNode): ProviderAccess {
  const core = coreOf(node)
  return {
    awaitFirstLoad: () => awaitFirstLoad(core),
    droppedWrites: () => core.droppedWrites,
    subscribers: () => core.durableState.subscribers.all(),
    adoptSubscribers: (records) => core.events.subscriptions.adopt(records),
  }
}
