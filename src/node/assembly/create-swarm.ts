import { ConfigError } from '../../base/model/errors.js'
import { swarmAddress } from '../../base/model/swarm-address.js'
import type { Environment, KeyPair, Swarm } from '../../base/ports/environment.js'
import type { DurableState } from '../../durable/commit/durable-state.js'
import type { Link } from '../../mesh/link/link.js'
import { SwarmRelay } from '../../mesh/link/swarm-relay.js'
import type { MemberDirectory } from '../../mesh/membership/members.js'
import type { MeshView } from '../../mesh/membership/mesh-view.js'
import type { NodeConfig } from '../config/config.js'

/** Opens the swarm, or returns undefined if none is configured. @throws ConfigError, AddressInUseError */
export async function openSwarm({ swarm }: NodeConfig, environment: Environment): Promise<Swarm | undefined> {
  if (!swarm) return undefined
  if (!environment.openSwarm) throw new ConfigError('swarm: this environment has none')
  return environment.openSwarm(swarm)
}

export interface NodeSwarmOptions {
  readonly config: NodeConfig
  readonly environment: Environment
  readonly durableState: DurableState
  readonly keyPair: KeyPair
  readonly swarm: Swarm | undefined
  readonly directory: MemberDirectory
  readonly view: MeshView
}

/** Peer discovery through the swarm. Without a swarm, every list is empty. */
export class NodeSwarm {
  readonly relay: SwarmRelay | undefined

  /** `onMet` is called after each lookup of other servers. */
  constructor(
    private readonly options: NodeSwarmOptions,
    onMet: () => void,
  ) {
    const { config, environment, keyPair, swarm } = options
    const { clusterId, logger } = config
    this.relay =
      swarm &&
      config.swarm &&
      new SwarmRelay({ swarm, topic: config.swarm.topic, clusterId, keyPair, environment, logger, onMet })
  }

  /**
   * Returns the addresses to dial. A DHT node lists at most 20 servers per topic, so the live members are added;
   * their public keys serve as addresses.
   */
  addresses(): string[] {
    if (!this.relay) return []
    const { config, directory, view } = this.options
    const live = view.liveServers().filter((server) => server !== config.serverId)
    const keys = live.flatMap((server) => directory.get(server)?.publicKey ?? [])
    return [...new Set([...this.relay.addresses, ...keys.map(swarmAddress)])]
  }

  /** Names the servers that NAT keeps from linking with this one. A server that is no known member is named by its address. */
  blockedByNat(links: Iterable<Link>): string[] {
    const blocked = new Set(this.relay?.blockedByNat)
    if (blocked.size === 0) return []
    for (const { remote } of links) blocked.delete(swarmAddress(remote.publicKey))
    const members = [...this.options.directory.members()]
    const names = new Map(members.map(([server, { publicKey }]) => [swarmAddress(publicKey), server]))
    return [...blocked].map((address) => names.get(address) ?? address)
  }

  /** Returns the servers in the swarm that a founder must ask before it founds a strong group. */
  awaited(): readonly string[] {
    return this.relay?.awaited ?? []
  }

  /**
   * Returns the peers to wait for at start-up while no member is known. A founder or group member may be alone, and
   * waits for none.
   */
  firstPeers(): readonly string[] {
    const { config, durableState } = this.options
    const mayBeAlone = Boolean(config.found) || durableState.raftDisk.belongsTo !== ''
    return mayBeAlone ? [] : this.awaited()
  }
}
