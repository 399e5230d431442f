import { AddressInUseError, DialError, FrameError } from '../../base/model/errors.js'
import type { ServerMessage } from '../../base/ports/backend.js'
import type {
  Channel,
  DialOptions,
  Environment,
  KeyPair,
  Listener,
  ListenOptions,
  Network,
  Timer,
} from '../../base/ports/environment.js'
import { contentHash } from '../../base/util/content-hash.js'
import { armLimit } from '../../base/util/deadline.js'
import { sameBytes } from '../../base/util/same-bytes.js'
import { backendAddress, serverAtBackend } from '../../mesh/link/backend-address.js'
import {
  CONVERSATION_ID_BYTES,
  decodeEnvelope,
  type Envelope,
  encodeEnvelope,
  NONCE_BYTES,
  type Packet,
} from './core/packet.js'
import { MessageChannel } from './message-channel.js'

/** How often unacknowledged packets are checked for retransmission. */
const TICK_MS = 100
/** How often the opening packet of a dial is repeated. */
const REDIAL_MS = 500
/**
 * The most conversations at once. It exceeds the number of links, because a link's previous conversation may still
 * be closing.
 */
export const MAX_CONVERSATIONS = 256

export interface MessageNetworkOptions {
  readonly environment: Pick<Environment, 'clock' | 'network' | 'random' | 'scheduler'>
  readonly serverId: string
  /** The name of this server's mailbox while it is not `serverId`. */
  readonly alias?: () => string | undefined
  /** How its addresses begin; default: as those of the first backend. */
  readonly scheme?: string
  /** Gives a message to the backend. It may be lost. */
  readonly post: (message: ServerMessage) => void
}

/** A dial that has no answer yet. */
interface Dial {
  readonly publicKey: Uint8Array
  readonly accepted: (publicKey: Uint8Array, nonce: Uint8Array) => void
  readonly refused: () => void
}

/**
 * Provides channels between servers over the messages of a backend, so that links work as on any other
 * transport. A channel is as safe as the backend: what it carries is neither encrypted nor signed.
 */
export class MessageNetwork implements Network {
  /** By server and id. A conversation removes itself at its end. Beyond `MAX_CONVERSATIONS`, further ones are refused. */
  private readonly channels = new Map<string, MessageChannel>()
  /** Removed when the dial ends; at most 8 at once for the `Dialler`, or 256 for `BackendAdmission`. */
  private readonly dials = new Map<string, Dial>()
  private listening: ListenOptions | undefined
  private timer: Timer | undefined

  constructor(private readonly options: MessageNetworkOptions) {}

  keyPair(seed: Uint8Array): KeyPair {
    return this.options.environment.network.keyPair(seed)
  }

  async listen(options: ListenOptions): Promise<Listener> {
    const address = backendAddress(this.options.serverId, this.options.scheme)
    if (this.listening) throw new AddressInUseError(`${address} is in use`)
    this.listening = options
    const close = async () => {
      if (this.listening === options) this.listening = undefined
    }
    return { address, close }
  }

  dial({ address, handshakeTimeoutMs, keyPair, signal }: DialOptions): Promise<Channel> {
    const { environment } = this.options
    const server = serverAtBackend(address)
    if (!server) return Promise.reject(new DialError(`${address} is not a backend address`))
    if (signal?.aborted) return Promise.reject(new DialError(`${address}: given up`))
    const conversation = environment.random.bytes(CONVERSATION_ID_BYTES)
    const nonce = environment.random.bytes(NONCE_BYTES)
    const key = keyOf(server, conversation)
    return new Promise((resolve, reject) => {
      let redial: Timer | undefined
      const end = () => {
        disarm()
        redial?.cancel()
        this.dials.delete(key)
      }
      const fail = (why: string) => {
        end()
        reject(new DialError(`${address}: ${why}`))
      }
      const disarm = armLimit(environment.scheduler, { timeoutMs: handshakeTimeoutMs, signal }, (why) =>
        fail(why === 'timeout' ? `no answer within ${handshakeTimeoutMs} ms` : 'given up'),
      )
      this.dials.set(key, {
        publicKey: keyPair.publicKey,
        refused: () => fail('refused'),
        accepted: (publicKey, answer) => {
          end()
          const hash = handshakeHash([conversation, nonce, answer, keyPair.publicKey, publicKey])
          resolve(this.open(server, conversation, { initiator: true, publicKey, hash }))
        },
      })
      const send = () => {
        this.post(server, conversation, { kind: 'open', publicKey: keyPair.publicKey, nonce })
        redial = environment.scheduler.after(REDIAL_MS, send)
      }
      send()
    })
  }

  /** Messages to this server have come. One that is not understood is dropped, as if it had been lost. */
  arrived(messages: readonly Uint8Array[]): void {
    const touched = new Set<MessageChannel>()
    for (const message of messages) {
      try {
        const channel = this.take(decodeEnvelope(message))
        if (channel) touched.add(channel)
      } catch (error) {
        if (!(error instanceof FrameError)) throw error
      }
    }
    for (const { conversation } of touched) conversation.answer()
  }

  /** Ends what is still open, without a word to the other side. */
  stop(): void {
    this.listening = undefined
    this.reset('the backend is no longer used')
    this.timer?.cancel()
  }

  /** Ends all dials and channels. */
  reset(reason: string): void {
    for (const dial of [...this.dials.values()]) dial.refused()
    for (const channel of [...this.channels.values()]) channel.destroy(reason)
  }

  private take({ from, conversation, handshake, packet }: Envelope): MessageChannel | undefined {
    const key = keyOf(from, conversation)
    const channel = this.channels.get(key)
    const dial = this.dials.get(key)
    // A mailbox outlasts a restart, so it may hold the opening and the hello of a dial that this server's former run has answered
    // with another key. The proof in that hello would fail as if the secrets differed.
    if (channel && handshake && !sameBytes(handshake, channel.handshakeHash)) {
      channel.destroy('the conversation began with an earlier run of this server')
      return undefined
    }
    if (packet.kind === 'accept') {
      if (dial) dial.accepted(packet.publicKey, packet.nonce)
      else if (!channel) this.post(from, conversation, { kind: 'reset' })
    } else if (packet.kind === 'open') this.accept(from, conversation, packet)
    else if (channel) channel.conversation.receive(packet, this.options.environment.clock.monotonicMs())
    else if (dial && packet.kind === 'reset') dial.refused()
    // Data that overtakes the response to a dial is dropped without a reset, since it will be retransmitted.
    else if (!dial && packet.kind !== 'reset') this.post(from, conversation, { kind: 'reset' })
    return channel
  }

  /**
   * Answers an opening packet. A repeated one gets the same response, because the nonce is derived from the
   * conversation id.
   */
  private accept(from: string, conversation: Uint8Array, packet: Packet & { kind: 'open' | 'accept' }): void {
    const { listening } = this
    const isKnown = this.channels.has(keyOf(from, conversation))
    if (!isKnown && (!listening || this.channels.size >= MAX_CONVERSATIONS)) {
      this.post(from, conversation, { kind: 'reset' })
      return
    }
    if (!listening) return
    const { publicKey } = listening.keyPair
    const nonce = handshakeHash([conversation, listening.keyPair.secretKey]).subarray(0, NONCE_BYTES)
    this.post(from, conversation, { kind: 'accept', publicKey, nonce })
    if (isKnown) return
    const hash = handshakeHash([conversation, packet.nonce, nonce, packet.publicKey, publicKey])
    listening.onChannel(
      this.open(from, conversation, { initiator: false, publicKey: packet.publicKey, hash }),
    )
  }

  private open(
    server: string,
    conversation: Uint8Array,
    { initiator, publicKey, hash }: { initiator: boolean; publicKey: Uint8Array; hash: Uint8Array },
  ): MessageChannel {
    const key = keyOf(server, conversation)
    const channel = new MessageChannel({
      environment: this.options.environment,
      initiator,
      remotePublicKey: publicKey,
      handshakeHash: hash,
      remoteAddress: backendAddress(server, this.options.scheme),
      post: (packet) => {
        const isFirstPart = packet.kind === 'part' && packet.number === 1
        this.post(server, conversation, packet, isFirstPart ? hash : undefined)
      },
      onEnd: () => this.channels.delete(key),
    })
    this.channels.set(key, channel)
    this.timer ??= this.options.environment.scheduler.after(TICK_MS, () => this.tick())
    return channel
  }

  private tick(): void {
    this.timer = undefined
    const nowMs = this.options.environment.clock.monotonicMs()
    for (const { conversation } of [...this.channels.values()]) conversation.tick(nowMs)
    if (this.channels.size > 0)
      this.timer = this.options.environment.scheduler.after(TICK_MS, () => this.tick())
  }

  private post(to: string, conversation: Uint8Array, packet: Packet, handshake?: Uint8Array): void {
    const from = this.options.alias?.() ?? this.options.serverId
    this.options.post({ to, bytes: encodeEnvelope({ from, conversation, packet, handshake }) })
  }
}

function keyOf(server: string, conversation: Uint8Array): string {
  return `${server} ${Buffer.from(conversation).toString('hex')}`
}

/** 32 bytes that both sides compute. */
function handshakeHash(parts: readonly Uint8Array[]): Uint8Array {
  return Uint8Array.from(Buffer.from(contentHash(Buffer.concat(parts)), 'hex'))
}
