import type HyperDHT from 'hyperdht'
import type { DhtServer, DhtStream } from 'hyperdht'
import { AddressInUseError, DialError, SwarmError } from '../../base/model/errors.js'
import { FAILED_PUNCH, keyAtSwarm, swarmAddress } from '../../base/model/swarm-address.js'
import type {
  Channel,
  DialOptions,
  KeyPair,
  Listener,
  ListenOptions,
  Network,
  Swarm,
  SwarmOptions,
} from '../../base/ports/environment.js'
import { onAbort } from '../../base/util/abort.js'
import { keyPairFromSeed } from '../key-pair.js'
import { ConnectionRateLimit } from '../websocket/connection-limits.js'
import { loadHyperdht } from './load-hyperdht.js'
import { checkDhtAddresses, hostAndPort } from './probe-dht.js'
import { SwarmChannel } from './swarm-channel.js'
import type { TopicFinder } from './topic-finder.js'

/** Connections that are not established yet; beyond it the oldest is closed. */
const MAX_PENDING = 64
/** How long `close` waits for DHT nodes to forget this server. */
const CLOSE_TIMEOUT_MS = 1_500
/** Against a NAT with random ports, hyperdht waits up to 20 seconds for its turn, and then tries for 35. */
const HOLE_PUNCH_MS = 55_000
const LOOPBACK = '127.0.0.1'

/**
 * Opens a swarm. Hyperswarm finds the servers, and the links run on its DHT.
 * @throws ConfigError on a platform without their addons; AddressInUseError
 */
export async function openHyperdhtSwarm(options: SwarmOptions): Promise<Swarm> {
  const { default: Dht } = await loadHyperdht()
  const { TopicFinder } = await import('./topic-finder.js')
  const bootstrap = options.dht.map(hostAndPort)
  const dht = new Dht({
    ...(bootstrap.length > 0 && { bootstrap }),
    // For port 0 hyperdht would take its default port. An empty range makes it ask the system for a free one.
    ...(options.port > 0 ? { port: options.port, anyPort: false } : { port: [0, 0] }),
    // Otherwise a reachable game server would become a node that stores and routes for strangers.
    ephemeral: true,
    // There is no NAT over loopback, and hyperdht's NAT detection would fail there.
    ...(bootstrap.length > 0 &&
      bootstrap.every(({ host }) => isLoopback(host)) && { host: LOOPBACK, firewalled: false }),
  })
  try {
    await dht.bind()
  } catch (error) {
    await dht.destroy({ force: true }).catch(() => undefined)
    throw new AddressInUseError(`swarm: UDP port ${options.port} is taken`, { cause: error })
  }
  return new HyperdhtSwarm(dht, options.dht, TopicFinder)
}

function isLoopback(host: string): boolean {
  return host === 'localhost' || host.startsWith('127.')
}

class HyperdhtSwarm implements Swarm {
  readonly network: Network
  /** The listeners by public key, of which a node has one. */
  private readonly servers = new Map<string, DhtServer>()
  /** The announced topics, of which a node has one. */
  private readonly topics = new Map<string, TopicFinder>()
  /** The accepted connections, until they are established or time out. Beyond 64, the oldest is closed. */
  private readonly pending = new Set<SwarmChannel>()
  private readonly rateLimit = new ConnectionRateLimit(() => performance.now())
  private closing: Promise<void> | undefined

  constructor(
    private readonly dht: HyperDHT,
    private readonly dhtAddresses: readonly string[],
    private readonly Finder: typeof TopicFinder,
  ) {
    // Bootstrapping fails if no node answers. Later calls report that themselves.
    dht.fullyBootstrapped().catch(() => undefined)
    this.network = {
      keyPair: keyPairFromSeed,
      listen: (options) => this.listen(options),
      dial: (options) => this.dial(options),
    }
  }

  async meet(topic: Uint8Array, keyPair: KeyPair): Promise<string[]> {
    const own = swarmAddress(keyPair.publicKey)
    const name = `${own} ${Buffer.from(topic).toString('hex')}`
    const finder = this.topics.get(name) ?? new this.Finder({ dht: this.dht, keyPair: buffers(keyPair) })
    this.topics.set(name, finder)
    finder.server = this.servers.get(own) ?? finder.server
    const keys = await finder.look(topic)
    if (!keys) {
      await checkDhtAddresses(this.dhtAddresses)
      throw new SwarmError(`no DHT node answers at ${this.dhtAddresses.join(', ') || 'the public addresses'}`)
    }
    // Announce again now: restarted DHT nodes have lost the route to this server, and hyperdht refreshes only every
    // five minutes.
    this.servers.get(own)?.refresh()
    return keys.map(swarmAddress).filter((address) => address !== own)
  }

  close(): Promise<void> {
    this.closing ??= this.shutDown()
    return this.closing
  }

  private async shutDown(): Promise<void> {
    const leave = async () => {
      await Promise.allSettled([...this.topics.values()].map((finder) => finder.clear()))
      await Promise.allSettled([...this.servers.values()].map((server) => server.close()))
    }
    let timer: NodeJS.Timeout | undefined
    const timeout = new Promise<void>((resolve) => {
      timer = setTimeout(resolve, CLOSE_TIMEOUT_MS)
    })
    await Promise.race([leave(), timeout])
    clearTimeout(timer)
    await this.dht.destroy({ force: true })
  }

  private async listen(options: ListenOptions): Promise<Listener> {
    const { keyPair } = options
    const address = swarmAddress(keyPair.publicKey)
    if (this.servers.has(address)) throw new AddressInUseError(`${address} is in use`)
    const firewall = (_key: unknown, _payload: unknown, from: { readonly host: string }) =>
      !this.rateLimit.admit(from.host)
    const server = this.dht.createServer({ firewall }, (stream) => this.accept(stream, options))
    this.servers.set(address, server)
    try {
      await server.listen(buffers(keyPair))
    } catch (error) {
      this.servers.delete(address)
      throw new SwarmError(`cannot listen: ${(error as Error).message}`, { cause: error })
    }
    const close = async () => {
      this.servers.delete(address)
      await server.close()
    }
    return { address, close }
  }

  private accept(stream: DhtStream, { handshakeTimeoutMs, onChannel }: ListenOptions): void {
    const settle = () => {
      clearTimeout(timer)
      this.pending.delete(channel)
    }
    const channel: SwarmChannel = new SwarmChannel(stream, false, {
      established: () => {
        settle()
        onChannel(channel)
      },
      failed: settle,
    })
    const timer = setTimeout(() => channel.destroy('handshake not finished'), handshakeTimeoutMs)
    timer.unref()
    this.pending.add(channel)
    if (this.pending.size > MAX_PENDING)
      this.pending.values().next().value!.destroy('too many connections at once')
  }

  private dial({ address, keyPair, handshakeTimeoutMs, signal }: DialOptions): Promise<Channel> {
    return new Promise((resolve, reject) => {
      const publicKey = keyAtSwarm(address)
      let isPunching = false
      const refuse = (reason: string) => {
        // hyperdht gives up before it calls `holepunch` if it knows that the two routers allow none.
        const isOfNat = isPunching || /HOLEPUNCH|REMOTE_ABORTED/.test(reason)
        reject(new DialError(`${address}: ${reason}`, isOfNat ? { cause: FAILED_PUNCH } : undefined))
      }
      if (!publicKey) return refuse('not a swarm:// address')
      if (signal?.aborted || this.closing) return refuse('dial aborted')
      let timer: NodeJS.Timeout | undefined
      const giveUpAfter = (ms: number) => {
        clearTimeout(timer)
        timer = setTimeout(() => channel.destroy(`no connection within ${ms} ms`), ms).unref()
      }
      // Called when the other server has answered, and a hole must be punched to reach it.
      const holepunch = () => {
        isPunching = true
        giveUpAfter(handshakeTimeoutMs + HOLE_PUNCH_MS)
        return true
      }
      const stream = this.dht.connect(Buffer.from(publicKey), { keyPair: buffers(keyPair), holepunch })
      const channel = new SwarmChannel(stream, true, {
        established: () => {
          settle()
          resolve(channel)
        },
        failed: (reason) => {
          settle()
          refuse(reason)
        },
      })
      giveUpAfter(handshakeTimeoutMs)
      const unlisten = onAbort(signal, () => channel.destroy('dial aborted'))
      const settle = () => {
        clearTimeout(timer)
        unlisten()
      }
    })
  }
}

/** Converts the keys, because hyperdht's cryptography accepts only Buffers. */
function buffers({ publicKey, secretKey }: KeyPair) {
  return { publicKey: Buffer.from(publicKey), secretKey: Buffer.from(secretKey) }
}
