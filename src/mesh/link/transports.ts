import { keyAtSwarm } from '../../base/model/swarm-address.js'
import type { Network } from '../../base/ports/environment.js'
import { serverAtBackend } from './backend-address.js'
import type { RemoteFacts } from './link.js'
import { HANDSHAKE_TIMEOUT_MS, type Relay } from './link-manager-options.js'

/**
 * A way to carry links to some addresses. Of two transports to one server, the one with the lower `place` is
 * preferred.
 */
export interface Transport {
  readonly place: number
  readonly network: Network
  readonly handshakeTimeoutMs: number
}

/** This server's transports in order of preference: the environment's network, then the relays. */
export class Transports {
  /** The network of the environment. */
  readonly first: Transport
  readonly relays: readonly (Transport & { readonly relay: Relay })[]

  constructor(network: Network, relays: readonly Relay[]) {
    this.first = { place: 0, network, handshakeTimeoutMs: HANDSHAKE_TIMEOUT_MS }
    this.relays = relays.map((relay, index) => ({
      relay,
      place: index + 1,
      network: relay.network,
      handshakeTimeoutMs: relay.handshakeTimeoutMs ?? HANDSHAKE_TIMEOUT_MS,
    }))
  }

  to(address: string): Transport {
    return this.relays.find(({ relay }) => address.startsWith(relay.scheme)) ?? this.first
  }
}

/** Whether the address leads to that server, as far as the address itself and the server's hello say it. */
export function leadsTo(
  address: string,
  { serverId, listenAddress, publicKey }: Pick<RemoteFacts, 'serverId' | 'listenAddress' | 'publicKey'>,
): boolean {
  if (address === listenAddress || serverAtBackend(address) === serverId) return true
  const key = keyAtSwarm(address)
  return key !== undefined && Buffer.compare(key, publicKey) === 0
}
