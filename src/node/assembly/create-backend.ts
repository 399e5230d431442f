import { BackendDriver } from '../../backends/driver/backend-driver.js'
import type { Environment } from '../../base/ports/environment.js'
import type { BackendAdvertisement } from '../../consensus/group/core/group-advertisement.js'
import { PLACE_NAME } from '../../consensus/home/core/home.js'
import type { DurableState } from '../../durable/commit/durable-state.js'
import type { GossipDriver } from '../../mesh/gossip/gossip-driver.js'
import { BACKEND_SCHEMES, backendAddress } from '../../mesh/link/backend-address.js'
import type { NodeConfig } from '../config/config.js'

export interface NodeBackendOptions {
  readonly config: NodeConfig
  readonly environment: Environment
  readonly durableState: DurableState
  readonly gossip: GossipDriver
  readonly secret: Uint8Array
  /** Called when the strong keys were replaced, so that this server has lost its locks and transfers. */
  readonly onKeysReplaced: () => void
}

/** The drivers between a node and its backends: none, one or two. */
export function createBackends(options: NodeBackendOptions): BackendDriver[] {
  const { config, durableState, environment, gossip, onKeysReplaced, secret } = options
  const keys = {
    disk: durableState.raftDisk,
    append: (records: readonly Uint8Array[]) => durableState.append(records),
    whenDurable: (position: Parameters<DurableState['whenDurable']>[0]) => durableState.whenDurable(position),
    onReplaced: onKeysReplaced,
  }
  return [config.backend, config.secondBackend]
    .filter((backend) => backend !== undefined)
    .map(
      (backend, place) =>
        new BackendDriver({
          ...config,
          backend,
          scheme: BACKEND_SCHEMES[place]!,
          environment,
          secret,
          keys,
          replicator: gossip.replicator,
          partitions: durableState.partitions.byName,
          isWritten: () => durableState.committer.isIdle,
        }),
    )
}

/** Describes this server's backends for its heartbeats. */
export function advertiseBackends(backends: readonly BackendDriver[]): BackendAdvertisement {
  const connected = backends.map(({ status }) => status).filter((status) => status.connected)
  return {
    places: connected.map(({ name }) => name).filter((name) => PLACE_NAME.test(name)),
    store: backends.find(({ logName }) => logName !== undefined)?.logName ?? '',
  }
}

/**
 * Returns the peers that a starting server waits for while it knows no members: the configured ones and its backend.
 */
export function firstPeers({ backend, peers }: NodeConfig): string[] {
  return backend ? [...peers, backendAddress('')] : [...peers]
}
