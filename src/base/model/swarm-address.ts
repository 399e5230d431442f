/** Addresses of servers that are reached by their public keys, over a DHT. */
export const SWARM_SCHEME = 'swarm://'
const ADDRESS = /^swarm:\/\/[0-9a-f]{64}$/

/** Where the server with that public key is dialled over the swarm. */
export function swarmAddress(publicKey: Uint8Array): string {
  return `${SWARM_SCHEME}${Buffer.from(publicKey).toString('hex')}`
}

/** The public key in such an address; undefined for any other text. */
export function keyAtSwarm(address: string): Uint8Array | undefined {
  if (!ADDRESS.test(address)) return undefined
  return Uint8Array.from(Buffer.from(address.slice(SWARM_SCHEME.length), 'hex'))
}

/** The `cause` of a DialError if the server has answered through the DHT, and no hole could be punched to it. */
export const FAILED_PUNCH = 'hole punching has failed'
