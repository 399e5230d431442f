import type { DhtStream } from 'hyperdht'
import { InvalidArgumentError } from '../../base/model/errors.js'
import { type Channel, type ChannelHandler, MAX_CHANNEL_MESSAGE_BYTES } from '../../base/ports/environment.js'
import { backlogOf, UNKNOWN_STREAMX } from '../stream-backlog.js'
import { messageRecord, readRecord, takenRecord, Window } from './flow-records.js'

/** `drain` comes once no more than this is left. */
const LOW_WATER_BYTES = 16 * 1024
/** How long `close` waits for what is queued and for the other side's close. */
const CLOSE_TIMEOUT_MS = 1_000

/**
 * A connection of hyperdht: a secret stream over UDP, whose handshake has proven both keys. It is established once the
 * other side's first record has come. Before that, only one side may believe that there is a connection.
 */
export class SwarmChannel implements Channel {
  remoteAddress = ''
  private readonly sent = new Window()
  private readonly received = new Window()
  /** Messages waiting for room in the peer's window. */
  private outbox: Uint8Array[] = []
  private outboxBytes = 0
  /** Arrived and not delivered; the window bounds it. */
  private inbox: Uint8Array[] = []
  private handler: ChannelHandler | undefined
  private isEstablished = false
  private paused = false
  private closing = false
  private wantsDrain = false
  private reason: string | undefined
  private closedReason: string | undefined
  private closedDelivered = false
  private closeTimer: NodeJS.Timeout | undefined

  constructor(
    private readonly stream: DhtStream,
    readonly initiator: boolean,
    private readonly outcome: { established(channel: SwarmChannel): void; failed(reason: string): void },
  ) {
    stream.on('error', (error) => this.fault(error.message))
    stream.on('close', () => this.finish())
    stream.on('end', () => this.onEnd())
    stream.on('data', (record) => this.onRecord(record))
    stream.on('drain', () => this.flushed())
    if (backlogOf(stream) === undefined) this.destroy(UNKNOWN_STREAMX)
    else if (initiator) stream.on('open', () => this.greet())
    else this.greet()
  }

  get remotePublicKey(): Uint8Array {
    return this.stream.remotePublicKey!
  }

  get handshakeHash(): Uint8Array {
    return this.stream.handshakeHash!
  }

  get bufferedBytes(): number {
    return this.closedReason === undefined ? this.outboxBytes + (backlogOf(this.stream) ?? 0) : 0
  }

  setHandler(handler: ChannelHandler): void {
    this.handler = handler
    // Deliver in a later job, because the caller is still taking the channel over.
    queueMicrotask(() => this.deliver())
  }

  send(message: Uint8Array): void {
    if (message.length === 0 || message.length > MAX_CHANNEL_MESSAGE_BYTES) {
      throw new InvalidArgumentError(
        `a channel message has 1 to ${MAX_CHANNEL_MESSAGE_BYTES} bytes, not ${message.length}`,
      )
    }
    if (this.closing || this.closedReason !== undefined) return
    this.outbox.push(message)
    this.outboxBytes += message.length
    this.fillWindow()
    if (this.bufferedBytes > LOW_WATER_BYTES) this.wantsDrain = true
  }

  pause(): void {
    this.paused = true
  }

  resume(): void {
    if (!this.paused) return
    this.paused = false
    queueMicrotask(() => this.deliver())
  }

  close(reason: string): void {
    if (this.closing || this.closedReason !== undefined) return
    this.closing = true
    this.reason ??= reason
    this.deliver()
    this.fillWindow()
    this.closeTimer = setTimeout(() => this.stream.destroy(), CLOSE_TIMEOUT_MS)
    this.closeTimer.unref()
  }

  /** At once, without sending what is queued. */
  destroy(reason: string): void {
    this.reason ??= reason
    this.stream.destroy()
  }

  private greet(): void {
    const { rawStream } = this.stream
    this.remoteAddress = `udp://${rawStream?.remoteHost}:${rawStream?.remotePort}`
    this.stream.write(takenRecord(0))
  }

  private onRecord(bytes: Uint8Array): void {
    const record = readRecord(bytes)
    if (record === undefined) this.break('not a record of this channel')
    else if (record.kind === 'message') this.onMessage(record.message)
    else if (!this.sent.reported(record.bytes)) this.break('it reports more than was sent')
    else this.fillWindow()
    if (this.isEstablished || record === undefined || this.stream.destroying) return
    this.isEstablished = true
    this.outcome.established(this)
  }

  private onMessage(message: Uint8Array): void {
    if (!this.received.add(message.length)) {
      this.break('it sends more than its window')
      return
    }
    this.inbox.push(message)
    this.deliver()
  }

  private break(fault: string): void {
    this.fault(`the other side broke the protocol: ${fault}`)
    this.stream.destroy()
  }

  private deliver(): void {
    while (this.inbox.length > 0) {
      if (!this.closing && (this.paused || this.handler === undefined)) return
      const message = this.inbox.shift()!
      const taken = this.received.take(message.length)
      if (taken > 0 && this.closedReason === undefined) this.stream.write(takenRecord(taken))
      // After `close` what comes is dropped, and reported as taken: the other side may be closing, too.
      if (!this.closing) this.handler!.message(message)
    }
    this.deliverClosed()
  }

  private fillWindow(): void {
    while (this.outbox.length > 0 && this.sent.hasSpace) {
      const message = this.outbox.shift()!
      this.outboxBytes -= message.length
      this.sent.add(message.length)
      this.stream.write(messageRecord(message))
    }
    if (this.closing && this.outbox.length === 0) this.stream.end()
    this.flushed()
  }

  private flushed(): void {
    if (!this.wantsDrain || this.closing || this.bufferedBytes > LOW_WATER_BYTES) return
    this.wantsDrain = false
    // Notify in a later job, because this may run inside a call of `send`.
    queueMicrotask(() => {
      if (!this.closing && this.closedReason === undefined) this.handler?.drain()
    })
  }

  private onEnd(): void {
    this.fault('closed by the other side')
    this.stream.end()
    this.closeTimer ??= setTimeout(() => this.stream.destroy(), CLOSE_TIMEOUT_MS)
    this.closeTimer.unref()
  }

  private fault(reason: string): void {
    this.reason ??= reason
  }

  private finish(): void {
    if (this.closedReason !== undefined) return
    clearTimeout(this.closeTimer)
    this.closedReason = this.reason ?? 'connection lost'
    this.outbox = []
    this.outboxBytes = 0
    if (this.isEstablished) this.deliver()
    else this.outcome.failed(this.closedReason)
  }

  /** Reports the close, after all earlier messages have been delivered. */
  private deliverClosed(): void {
    if (this.handler === undefined || this.closedReason === undefined || this.closedDelivered) return
    this.closedDelivered = true
    this.handler.closed(this.closedReason)
  }
}
