import { encodeMessage } from '../../base/codec/encode.js'
import { expectString, expectUint } from '../../base/codec/expect.js'
import { MessageType } from '../../base/codec/message-type.js'
import { PartCollector } from '../../base/codec/parts.js'
import { FIRST_PROTOCOL_MESSAGE_TYPE } from '../../base/codec/wire-value.js'
import { FrameError } from '../../base/model/errors.js'
import { SILENT_LINK_FLOOR_MS } from '../../base/model/timings.js'
import type { Channel, ChannelHandler, Environment, Timer } from '../../base/ports/environment.js'
import { armLimit } from '../../base/util/deadline.js'
import type { FrameCompression } from './frame-compression.js'
import { Inbound, messageOf } from './inbound.js'
import {
  BYE,
  type InboundMessage,
  type Link,
  type LinkCounters,
  type LinkDownReason,
  type LinkHandler,
  PING,
  PONG,
  type RemoteFacts,
} from './link.js'
import { Outbound } from './outbound.js'
import type { Turns } from './turns.js'

/** Begins the reason for which a silent link is closed. */
export const SILENCE = 'nothing received from the peer'

/**
 * Silence is counted in ticks of this server's own timer, not in time. While this process itself is blocked or
 * suspended (a long tick of the game, SIGSTOP, a laptop's lid), nothing is counted against the peer.
 */
export const SILENCE_TICK_MS = 5_000
/** After two quiet ticks the peer gets a ping. */
const TICKS_UNTIL_PING = 2
/** With the default options, a link on which nothing comes any more is closed within this time. */
export const SILENT_LINK_MS = SILENT_LINK_FLOOR_MS + SILENCE_TICK_MS
const MAX_REASON_LENGTH = 200
const MAX_PINGS_OPEN = 16

export interface OpenLinkOptions {
  readonly channel: Channel
  readonly remote: RemoteFacts
  /** The rank of the link's transport. */
  readonly way: number
  readonly environment: Environment
  readonly turns: Turns
  /** Set if both sides support compression, and it is enabled here. */
  readonly compression: FrameCompression | undefined
  /** See `Outbound`. */
  readonly joinsQueues?: boolean | undefined
  /** The silence after which the link is closed. */
  readonly silentLinkMs?: number | undefined
  /** See `unsteadyAfterMs`. By default, no silence counts. */
  readonly unsteadyAfterMs?: number | undefined
  /** Called once, when the link closes. */
  readonly onDown: (link: OpenLink, reason: LinkDownReason) => void
}

/** A link over a channel whose hello exchange is done. */
export class OpenLink implements Link {
  readonly remote: RemoteFacts
  readonly initiator: boolean
  readonly way: number
  readonly openedMs: number
  readonly counters: LinkCounters = {
    bytesIn: 0,
    bytesOut: 0,
    framesIn: 0,
    framesOut: 0,
    messagesIn: 0,
    messagesOut: 0,
    unknownMessagesIn: 0,
    pauses: 0,
  }
  lastHeardMs: number
  steadySinceMs: number
  closed = false
  /** Takes over the channel after the hello exchange. */
  readonly channelHandler: ChannelHandler = {
    message: (frame) => this.onFrame(frame),
    drain: () => this.outbound.flush(),
    closed: (reason) => this.onChannelClosed(reason),
  }
  private handler: LinkHandler | undefined
  private readonly inbound: Inbound
  private readonly outbound: Outbound
  /** Collects the parts of a large message until the last one arrives. */
  private readonly parts = new PartCollector()
  /** The pings without an answer, which go with the answer or the link. With 16 of them, no further probe is sent. */
  private readonly pings = new Map<number, () => void>()
  private nextPing = 1
  private quietTicks = 0
  private silenceTimer: Timer
  /** Set once the channel itself has ended; the driver waits for it when it stops. */
  private channelEnded = false
  private onChannelEnded: (() => void)[] = []

  constructor(private readonly options: OpenLinkOptions) {
    const { channel, environment, turns } = options
    this.remote = options.remote
    this.initiator = channel.initiator
    this.way = options.way
    this.openedMs = environment.clock.monotonicMs()
    this.lastHeardMs = this.openedMs
    this.steadySinceMs = this.openedMs
    this.outbound = new Outbound(
      channel,
      options.compression,
      this.counters,
      {
        bulkDrained: () => this.handler?.bulkDrained(),
        // Deferred, because the owner is in the middle of a send and does not expect `linkDown` there.
        controlOverflow: () => queueMicrotask(() => this.onControlOverflow()),
        askPeer: (handled) => this.ping(handled),
      },
      options.joinsQueues,
    )
    this.inbound = new Inbound(channel, environment, turns, this.counters, {
      message: (message) => this.onMessage(message),
      fault: (error) => this.end({ reason: `protocol broken: ${error.message}`, by: 'local', error }, true),
    })
    this.silenceTimer = this.nextSilenceTick()
  }

  get bulkBufferedBytes(): number {
    return this.outbound.bulkBufferedBytes
  }

  get largestBulkBytes(): number {
    return this.outbound.largestBulkBytes
  }

  /** Sets the message handler. Delivery happens only in later turns, so no message precedes this call. */
  setHandler(handler: LinkHandler): void {
    this.handler = handler
  }

  sendControl(message: Uint8Array): void {
    this.outbound.sendControl(message)
  }

  sendBulk(message: Uint8Array): boolean {
    return this.outbound.sendBulk(message)
  }

  sendDense(message: Uint8Array): boolean {
    return this.outbound.sendDense(message)
  }

  sendGathered(message: Uint8Array): boolean {
    return this.outbound.sendGathered(message)
  }

  stopPacing(): void {
    this.outbound.stopPacing()
  }

  probe(timeoutMs: number): Promise<boolean> {
    if (this.closed || this.pings.size >= MAX_PINGS_OPEN) return Promise.resolve(!this.closed)
    return new Promise((resolve) => {
      const settle = (answered: boolean) => {
        disarm()
        this.pings.delete(number)
        resolve(answered)
      }
      const disarm = armLimit(this.options.environment.scheduler, { timeoutMs }, () => settle(false))
      const number = this.ping(() => settle(!this.closed))
    })
  }

  /** Calls `ended` once the peer has answered or the link has closed. Returns the key in `pings`. */
  private ping(ended: () => void): number {
    const number = this.nextPing++
    this.pings.set(number, () => {
      this.pings.delete(number)
      ended()
    })
    this.sendControl(encodeMessage([PING, number]))
    return number
  }

  close(reason: string): void {
    this.end({ reason, by: 'local' }, true)
  }

  /** Resolves when the channel under the link has ended. */
  ended(): Promise<void> {
    if (this.channelEnded) return Promise.resolve()
    return new Promise((resolve) => this.onChannelEnded.push(resolve))
  }

  private onFrame(frame: Uint8Array): void {
    const { environment, unsteadyAfterMs = Number.POSITIVE_INFINITY } = this.options
    const nowMs = environment.clock.monotonicMs()
    if (nowMs - this.lastHeardMs > unsteadyAfterMs) this.steadySinceMs = nowMs
    this.lastHeardMs = nowMs
    this.quietTicks = 0
    this.inbound.receive(frame)
  }

  private onChannelClosed(reason: string): void {
    this.channelEnded = true
    // Still deliver what the peer sent before closing, including its BYE.
    this.inbound.endOfInput(() => this.end({ reason, by: 'transport' }, false))
    for (const resolve of this.onChannelEnded.splice(0)) resolve()
  }

  private onMessage(message: InboundMessage): void {
    const { environment, remote } = this.options
    environment.probe?.messageReceived?.({
      peer: remote.serverId,
      type: message.type,
      bytes: message.bytes.length,
    })
    if (message.type < FIRST_PROTOCOL_MESSAGE_TYPE) {
      this.onOwnMessage(message)
      return
    }
    try {
      if (this.handler?.message(message) !== true) this.counters.unknownMessagesIn += 1
    } catch (error) {
      // A FrameError becomes the link's fault further up; anything else is a defect here and stays visible.
      if (!(error instanceof FrameError)) this.close('internal error')
      throw error
    }
  }

  private onOwnMessage(message: InboundMessage): void {
    switch (message.type) {
      case PING:
        this.sendControl(encodeMessage([PONG, expectUint(message.decode()[1], 'ping')]))
        return
      case PONG:
        this.pings.get(expectUint(message.decode()[1], 'pong'))?.()
        return
      case BYE: {
        const reason = expectString(message.decode()[1], MAX_REASON_LENGTH, 'reason')
        this.end({ reason: reason.replace(/\p{Cc}/gu, '?'), by: 'remote' }, false)
        return
      }
      case MessageType.part:
        this.onPart(message)
        return
      default:
        this.counters.unknownMessagesIn += 1
    }
  }

  private onPart(part: InboundMessage): void {
    const whole = this.parts.add(part.decode())
    if (whole === undefined) return
    const message = messageOf(whole)
    if (message.type < FIRST_PROTOCOL_MESSAGE_TYPE) throw new FrameError('a message of the link in parts')
    this.onMessage(message)
  }

  private onControlOverflow(): void {
    this.outbound.discard()
    this.end({ reason: 'the peer takes no messages: control queue full', by: 'local' }, false)
  }

  private end(reason: LinkDownReason, sayBye: boolean): void {
    if (this.closed) return
    this.closed = true
    this.silenceTimer.cancel()
    this.inbound.stop()
    if (sayBye) {
      this.outbound.finish(encodeMessage([BYE, byeText(reason.reason)]))
    } else {
      this.outbound.discard()
    }
    if (!this.channelEnded) this.options.channel.close(reason.reason)
    for (const settle of [...this.pings.values()]) settle()
    this.options.onDown(this, reason)
  }

  private nextSilenceTick(): Timer {
    return this.options.environment.scheduler.after(SILENCE_TICK_MS, () => this.onSilenceTick())
  }

  private onSilenceTick(): void {
    this.silenceTimer = this.nextSilenceTick()
    // Silence does not count while this side has paused reading.
    this.quietTicks = this.inbound.paused ? 0 : this.quietTicks + 1
    const silentMs = SILENCE_TICK_MS * this.quietTicks
    if (silentMs >= (this.options.silentLinkMs ?? SILENT_LINK_FLOOR_MS)) {
      this.end({ reason: `${SILENCE} in ${silentMs} ms`, by: 'local' }, true)
    } else if (this.quietTicks >= TICKS_UNTIL_PING) {
      this.sendControl(encodeMessage([PING, 0]))
    }
  }
}

function byeText(reason: string): string {
  return reason.slice(0, MAX_REASON_LENGTH).replace(/\p{Cs}/gu, '?')
}
