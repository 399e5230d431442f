import { isIPv4 } from 'node:net'
import { networkInterfaces } from 'node:os'
import { AddressInUseError, InvalidArgumentError } from '../../base/model/errors.js'
import { isUdpPortFree } from '../free-port.js'
import { loadHyperdht } from './load-hyperdht.js'
import { hostAndPort } from './probe-dht.js'

/** A server behind NAT needs several nodes to learn how its router maps its address. */
export const DHT_NODES = 4

export interface DhtNodesOptions {
  /** IPv4 address at which the servers reach this machine. */
  readonly host: string
  /** UDP port of the first node; the others have the next ones. */
  readonly port: number
  /** Nodes on other machines, `host:port`; they need not run yet. */
  readonly others: readonly string[]
}

export interface DhtNodes {
  /** `host:port` of each. */
  readonly addresses: readonly string[]
  close(): Promise<void>
}

/**
 * Runs the nodes of a private DHT, for servers that cannot or shall not use the public one.
 * @throws ConfigError on a platform without the addons of hyperdht; InvalidArgumentError; AddressInUseError
 */
export async function startDhtNodes({ host, port, others }: DhtNodesOptions): Promise<DhtNodes> {
  const { default: Dht } = await loadHyperdht()
  if (!isIPv4(host) || host === '0.0.0.0')
    throw new InvalidArgumentError(`${host}: the nodes need the IPv4 address at which servers reach them`)
  const ports = Array.from({ length: DHT_NODES }, (_, index) => port + index)
  const local = isOfThisMachine(host) ? { host } : {}
  const taken = `a UDP port of ${host}:${port} to ${ports.at(-1)} is taken: give another --port`
  // A node whose port is taken cannot be destroyed, and keeps the process alive.
  for (const each of ports) if (!(await isUdpPortFree(each, local.host))) throw new AddressInUseError(taken)
  const known = [...ports.map((each) => ({ host, port: each })), ...others.map(hostAndPort)]
  const nodes = ports.map((own) => {
    const bootstrap = known.filter((node) => node.host !== host || node.port !== own)
    return Dht.bootstrapper(own, host, { ...local, bootstrap })
  })
  const close = async () => {
    await Promise.all(nodes.map((node) => node.destroy({ force: true })))
  }
  try {
    await Promise.all(nodes.map((node) => node.bind()))
  } catch (error) {
    await Promise.allSettled(nodes.map((node) => node.destroy({ force: true })))
    throw new AddressInUseError(taken, { cause: error })
  }
  await Promise.all(nodes.map((node) => node.fullyBootstrapped()))
  return { addresses: ports.map((each) => `${host}:${each}`), close }
}

/**
 * Whether the nodes can bind to `host`. They should, because a machine with several addresses might otherwise reply
 * from another one, which a NAT would drop. An address translated by a router or a cloud is not local.
 */
function isOfThisMachine(host: string): boolean {
  const addresses = Object.values(networkInterfaces()).flatMap((each) => each ?? [])
  return host.startsWith('127.') || addresses.some(({ address }) => address === host)
}
