import { InvalidArgumentError } from '../../base/model/errors.js'
import {
  type Channel,
  type ChannelHandler,
  type Environment,
  MAX_CHANNEL_MESSAGE_BYTES,
} from '../../base/ports/environment.js'
import { Conversation } from './core/conversation.js'
import type { Packet } from './core/packet.js'

/** How long `close` goes on sending what is queued. */
const LINGER_MS = 1_000

export interface MessageChannelOptions {
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly initiator: boolean
  readonly remotePublicKey: Uint8Array
  readonly handshakeHash: Uint8Array
  readonly remoteAddress: string
  readonly post: (packet: Packet) => void
  /** The channel is gone; nothing arrives for it any more. */
  readonly onEnd: () => void
}

/** A channel to another server whose messages the backend carries. */
export class MessageChannel implements Channel {
  readonly initiator: boolean
  readonly remotePublicKey: Uint8Array
  readonly handshakeHash: Uint8Array
  readonly remoteAddress: string
  readonly conversation: Conversation
  private handler: ChannelHandler | undefined
  private isPaused = false
  private state: 'open' | 'closing' | 'closed' = 'open'
  private endReason: string | undefined

  constructor(private readonly options: MessageChannelOptions) {
    this.initiator = options.initiator
    this.remotePublicKey = options.remotePublicKey
    this.handshakeHash = options.handshakeHash
    this.remoteAddress = options.remoteAddress
    const ports = {
      post: options.post,
      deliver: (message: Uint8Array) => {
        if (this.state === 'open') this.handler?.message(message)
      },
      drained: () => {
        if (this.state === 'open') this.handler?.drain()
      },
      ended: (reason: string) => this.finish(reason),
    }
    this.conversation = new Conversation(ports, MAX_CHANNEL_MESSAGE_BYTES, this.nowMs())
  }

  get bufferedBytes(): number {
    return this.conversation.bufferedBytes
  }

  setHandler(handler: ChannelHandler): void {
    if (this.handler !== undefined) throw new InvalidArgumentError('the handler of a channel is set once')
    this.handler = handler
    if (this.state === 'closed') this.reportEnd()
    else this.options.environment.scheduler.soon(() => this.takeMore())
  }

  send(message: Uint8Array): void {
    if (message.length === 0 || message.length > MAX_CHANNEL_MESSAGE_BYTES) {
      throw new InvalidArgumentError(
        `a channel message has 1 to ${MAX_CHANNEL_MESSAGE_BYTES} bytes, not ${message.length}`,
      )
    }
    if (this.state === 'open') this.conversation.send(message, this.nowMs())
  }

  pause(): void {
    this.isPaused = true
    if (this.state === 'open') this.conversation.pause()
  }

  resume(): void {
    this.isPaused = false
    this.options.environment.scheduler.soon(() => this.takeMore())
  }

  close(reason: string): void {
    if (this.state !== 'open') return
    this.state = 'closing'
    this.endReason = reason
    this.conversation.end(this.nowMs())
    // Keep consuming and dropping messages, or the peer's end of stream would never be reached.
    this.conversation.resume()
    this.options.environment.scheduler.after(LINGER_MS, () => this.finish(reason))
  }

  /** At once, without sending what is queued. */
  destroy(reason: string): void {
    if (this.state === 'closed') return
    this.options.post({ kind: 'reset' })
    this.finish(reason)
  }

  private takeMore(): void {
    if (this.state === 'closed' || this.isPaused || this.handler === undefined) return
    this.conversation.resume()
    this.conversation.answer()
  }

  private finish(reason: string): void {
    if (this.state === 'closed') return
    this.state = 'closed'
    this.endReason ??= reason
    this.conversation.abandon()
    this.options.onEnd()
    if (this.handler) this.reportEnd()
  }

  /** Reports the end in a later turn, because the owner may be in the middle of a call. */
  private reportEnd(): void {
    this.options.environment.scheduler.soon(() => this.handler?.closed(this.endReason!))
  }

  private nowMs(): number {
    return this.options.environment.clock.monotonicMs()
  }
}
