import { BackendDriver } from '../../backends/driver/backend-driver.js'
import type { Environment, KeyPair } from '../../base/ports/environment.js'
import type { BackendAdvertisement } from '../../consensus/group/core/group-advertisement.js'
import { PLACE_NAME } from '../../consensus/home/core/home.js'
import type { DurableState } from '../../durable/commit/durable-state.js'
import type { GossipDriver } from '../../mesh/gossip/gossip-driver.js'
import { BACKEND_SCHEMES, backendAddress } from '../../mesh/link/backend-address.js'
import type { LinkManager } from '../../mesh/link/link-manager.js'
import { BackendAdmission } from '../../mesh/membership/backend-admission.js'
import type { MemberDirectory } from '../../mesh/membership/members.js'
import type { NodeConfig } from '../config/config.js'
import type { Readiness } from '../lifecycle/readiness.js'
import type { UnnamedDirectory } from '../lifecycle/unnamed-directory.js'
import type { NodeEmitter } from '../node-events.js'

export interface NodeBackendOptions {
  readonly config: NodeConfig
  readonly environment: Environment
  readonly durableState: DurableState
  readonly gossip: GossipDriver
  readonly secret: Uint8Array
  readonly keyPair: KeyPair
  readonly unnamed: UnnamedDirectory | undefined
  readonly directory: MemberDirectory
  readonly emitter: NodeEmitter
  readonly readiness: Readiness
  readonly links: () => LinkManager
  /** Called when a guest may use a backend under its name. */
  readonly onAdmitted: () => void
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
  const drivers = [config.backend, config.secondBackend]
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
          admission: createAdmission(BACKEND_SCHEMES[place]!, options),
          unnamed: options.unnamed,
          replicator: gossip.replicator,
          partitions: durableState.partitions.byName,
          isWritten: () => durableState.committer.isIdle,
        }),
    )
  // A peer that has accepted this server passes its writes on anyway.
  for (const driver of drivers) options.emitter.on('linkUp', () => driver.admit())
  return drivers
}

function createAdmission(scheme: string, options: NodeBackendOptions): BackendAdmission {
  const { config, directory, durableState, environment, keyPair, links, onAdmitted, readiness } = options
  return new BackendAdmission(scheme, {
    serverId: config.serverId,
    publicKey: keyPair.publicKey,
    clock: environment.clock,
    directory,
    links,
    isCopy: () => durableState.isCopy,
    refusedBy: () => readiness.refusedBy,
    onFree: () => {
      readiness.forgetRefusal()
      onAdmitted()
    },
  })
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
