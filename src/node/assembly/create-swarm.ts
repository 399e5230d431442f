import { ConfigError } from '../../base/model/errors.js'
import { swarmAddress } from '../../base/model/swarm-address.js'
import type { Environment, KeyPair, Swarm } from '../../base/ports/environment.js'
import type { DurableState } from '../../durable/commit/durable-state.js'
import { SwarmRelay } from '../../mesh/link/swarm-relay.js'
import type { MemberDirectory } from '../../mesh/membership/members.js'
import type { MeshView } from '../../mesh/membership/mesh-view.js'
import type { NodeConfig } from '../config/config.js'

/** Undefined when the options ask for none. @throws ConfigError, AddressInUseError */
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

/** What a node knows from its swarm. Without a swarm it is empty. */
export class NodeSwarm {
  readonly relay: SwarmRelay | undefined

  /** `onMet`: it has looked for other servers. */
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
   * Where to dial. A DHT node names at most 20 servers of a topic. The other ones follow from the members that are alive:
   * their keys are their addresses.
   */
  addresses(): string[] {
    if (!this.relay) return []
    const { config, directory, view } = this.options
    const live = view.liveServers().filter((server) => server !== config.serverId)
    const keys = live.flatMap((server) => directory.get(server)?.publicKey ?? [])
    return [...new Set([...this.relay.addresses, ...keys.map(swarmAddress)])]
  }

  /** Servers that a founder of the strong group asks first, as far as the swarm knows. */
  awaited(): readonly string[] {
    return this.relay?.awaited ?? []
  }

  /** Who is waited for at the start, when nobody is known. One that belongs to a group may be alone in its mesh. */
  firstPeers(): readonly string[] {
    const { config, durableState } = this.options
    const mayBeAlone = config.found !== false || durableState.raftDisk.belongsTo !== ''
    return mayBeAlone ? [] : this.awaited()
  }
}
