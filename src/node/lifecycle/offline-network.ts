import type { Environment } from '../../base/ports/environment.js'

type Network = Environment['network']

const offline = new WeakSet<Network>()

/** Marks the network of a node that a command starts on a server's directory, without knowing that server's options. */
export function markOffline(network: Network): Network {
  offline.add(network)
  return network
}

export function isOffline(network: Network): boolean {
  return offline.has(network)
}
