import { DialError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import { FAILED_PUNCH, SWARM_SCHEME } from '../../base/model/swarm-address.js'
import type {
  Channel,
  DialOptions,
  Environment,
  KeyPair,
  ListenOptions,
  Network,
  Swarm,
  Timer,
} from '../../base/ports/environment.js'
import { contentHash } from '../../base/util/content-hash.js'
import { remember } from '../../base/util/remember.js'
import type { Relay, RelayStatus } from './link-manager-options.js'

/** Time for the DHT lookup and the handshake. The swarm adds the time for hole punching if a dial needs it. */
const SWARM_HANDSHAKE_TIMEOUT_MS = 15_000
/** The first delay between two lookups of the topic. It doubles up to the maximum. */
const MEET_MIN_MS = 1_000
/**
 * Stays well below the 20-minute life of an announcement, because DHT nodes also forget announcements when they
 * restart.
 */
const MEET_MAX_MS = 120_000
/** A server that is found under the topic answers within this time, or is not there any more. */
const ANSWER_MS = 30_000
/** The same failure is logged again after this time. */
const LOG_AGAIN_MS = 600_000
/** Addresses taken from one look at the topic. Anybody who knows the topic can announce there. */
export const MAX_SWARM_ADDRESSES = 256

/** One attempt at hole punching may fail by chance. */
const FAILED_PUNCHES = 2

export interface SwarmRelayOptions {
  readonly swarm: Swarm
  readonly topic: string
  readonly clusterId: string
  readonly keyPair: KeyPair
  readonly environment: Pick<Environment, 'clock' | 'random' | 'scheduler'>
  readonly logger: Logger
  /** Called after each successful lookup of the topic. */
  readonly onMet: () => void
}

/** Finds the servers of the mesh under its topic, and carries links to them. */
export class SwarmRelay implements Relay {
  readonly scheme = SWARM_SCHEME
  readonly handshakeTimeoutMs = SWARM_HANDSHAKE_TIMEOUT_MS
  readonly network: Network
  /**
   * When each address was first found. Addresses that are no longer announced are dropped at the next lookup. Beyond
   * `MAX_SWARM_ADDRESSES`, further ones are ignored.
   */
  private found = new Map<string, number>()
  /** The failed attempts at hole punching in a row, for at most `MAX_SWARM_ADDRESSES` addresses. Any other outcome removes one. */
  private readonly failedPunches = new Map<string, number>()
  private hasMet = false
  private pauseMs = MEET_MIN_MS
  private timer: Timer | undefined
  private isMeeting = false
  private isStopped = false
  private lastFailure = { message: '', atMs: 0 }

  constructor(private readonly options: SwarmRelayOptions) {
    const { network } = options.swarm
    this.network = {
      keyPair: (seed) => network.keyPair(seed),
      dial: (dial) => this.dial(dial),
      listen: (listen) => this.listen(listen),
    }
  }

  /** The addresses announced under the topic at the last lookup. */
  get addresses(): readonly string[] {
    return [...this.found.keys()]
  }

  /** Servers that may exist but have not had time to answer. A prospective founder waits for them. */
  get awaited(): readonly string[] {
    if (!this.hasMet) return [SWARM_SCHEME]
    const nowMs = this.options.environment.clock.monotonicMs()
    return [...this.found].filter(([, foundMs]) => nowMs - foundMs < ANSWER_MS).map(([address]) => address)
  }

  /** The announced addresses whose servers answer through the DHT, and to which no hole can be punched. */
  get blockedByNat(): string[] {
    return this.addresses.filter((address) => (this.failedPunches.get(address) ?? 0) >= FAILED_PUNCHES)
  }

  get status(): RelayStatus {
    const problem = this.lastFailure.message || undefined
    return { name: 'hyperswarm', connected: this.hasMet && problem === undefined, problem }
  }

  async start(): Promise<void> {
    this.meet()
  }

  async stop(): Promise<void> {
    this.isStopped = true
    this.timer?.cancel()
    await this.options.swarm.close()
  }

  /** Looks at the topic again soon. */
  linkLost(): void {
    this.pauseMs = MEET_MIN_MS
    if (!this.isMeeting) this.meetLater()
  }

  private async dial(options: DialOptions): Promise<Channel> {
    const { address } = options
    try {
      const channel = await this.options.swarm.network.dial(options)
      this.failedPunches.delete(address)
      return channel
    } catch (error) {
      const failures = (this.failedPunches.get(address) ?? 0) + 1
      if (isFailedPunch(error)) remember(this.failedPunches, address, failures, MAX_SWARM_ADDRESSES)
      else this.failedPunches.delete(address)
      throw error
    }
  }

  /** Listens in the background, so that the server starts at once even if no DHT node answers. */
  private async listen(options: ListenOptions): ReturnType<Network['listen']> {
    const listening = this.options.swarm.network.listen(options)
    // Look up the topic again soon, now that servers that find this one can reach it.
    listening.then(
      () => this.linkLost(),
      (error: Error) => this.failed(error),
    )
    const close = async () => (await listening.catch(() => undefined))?.close()
    return { address: SWARM_SCHEME, close }
  }

  private meet(): void {
    if (this.isMeeting || this.isStopped) return
    this.isMeeting = true
    const { clusterId, keyPair, swarm, topic } = this.options
    const over = () => {
      this.isMeeting = false
      this.meetLater()
    }
    swarm.meet(swarmTopic(clusterId, topic), keyPair).then(
      (addresses) => {
        this.met(addresses)
        over()
      },
      (error: Error) => {
        this.failed(error)
        over()
      },
    )
  }

  private meetLater(): void {
    if (this.isStopped) return
    const { random, scheduler } = this.options.environment
    this.timer?.cancel()
    this.timer = scheduler.after(this.pauseMs * (0.5 + 0.5 * random.uniform()), () => this.meet())
    this.pauseMs = Math.min(MEET_MAX_MS, this.pauseMs * 2)
  }

  private met(addresses: readonly string[]): void {
    const { environment, logger, onMet } = this.options
    if (this.lastFailure.message !== '') logger.info({}, 'the DHT answers again')
    this.lastFailure = { message: '', atMs: 0 }
    const nowMs = environment.clock.monotonicMs()
    const before = this.found
    this.hasMet = true
    this.found = new Map(
      addresses.slice(0, MAX_SWARM_ADDRESSES).map((address) => [address, before.get(address) ?? nowMs]),
    )
    onMet()
  }

  private failed(error: Error): void {
    if (this.isStopped) return
    const { environment, logger } = this.options
    const nowMs = environment.clock.monotonicMs()
    const { atMs, message } = this.lastFailure
    const isNews = message !== error.message || nowMs - atMs >= LOG_AGAIN_MS
    if (isNews) this.lastFailure = { message: error.message, atMs: nowMs }
    if (isNews) logger.warn({ error }, 'the swarm cannot discover servers; links by address are unaffected')
  }
}

function isFailedPunch(error: unknown): boolean {
  return error instanceof DialError && error.cause === FAILED_PUNCH
}

/** The DHT topic of a mesh. It is a hash that does not reveal the mesh, and it is unaffected by secret rotation. */
export function swarmTopic(clusterId: string, topic: string): Uint8Array {
  const text = JSON.stringify(['silo-mesh topic 1', clusterId, topic])
  return Uint8Array.from(Buffer.from(contentHash(Buffer.from(text)), 'hex'))
}
