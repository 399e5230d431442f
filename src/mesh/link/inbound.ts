import { MessageType } from '../../base/codec/message-type.js'
import { decodeTuple, messageTypeOf } from '../../base/codec/safe-cbor.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import { FrameError } from '../../base/model/errors.js'
import type { Channel, Clock, Compressor, Scheduler, Timer } from '../../base/ports/environment.js'
import { TokenBucket } from '../../base/util/token-bucket.js'
import { isCompressedFrame, MAX_FRAME_BYTES, splitBody } from './frame.js'
import { type InboundMessage, type LinkCounters, PONG } from './link.js'
import type { SlicedTask, Turns } from './turns.js'

/** Frames that arrived and wait for their turn; above it the channel is paused, below half resumed. */
export const MAX_INBOUND_BYTES = 2 * 1024 * 1024
const MAX_INBOUND_FRAMES = 16_384
/** Frames decompressed ahead of their turn: each may grow to MAX_FRAME_BYTES. */
const MAX_DECOMPRESSED_AHEAD = 3
/** The rate limit per peer, above which its messages wait. It is many times what a busy mesh sends. */
export const MAX_MESSAGES_PER_SECOND = 200_000
const MAX_BYTES_PER_SECOND = 128 * 1024 * 1024
/**
 * The frames that have arrived are searched for messages that overtake while more than this waits, or once one of them has
 * waited for `SEARCH_AFTER_MS`. The bytes alone would not do, since an overloaded hub takes seconds for so much of each link.
 */
export const SEARCH_ABOVE_BYTES = 16 * 1024
export const SEARCH_AFTER_MS = 100
/**
 * A server that loads, or that inherits a keeper's rights, can take many seconds to merge the deltas that have arrived.
 * If Raft's messages waited behind them, the group could lose its majority, and a late pong would hold back this
 * server's own deltas. A disposable server would refuse every login and save, for want of a lasting server's positions.
 * An overloaded hub would take its live edges for dead, and tell the others so.
 * Nothing depends on their order relative to the rest of a link.
 */
const OVERTAKING_TYPES: ReadonlySet<number> = new Set([
  PONG,
  MessageType.raft,
  MessageType.follow,
  MessageType.feed,
  MessageType.positions,
  MessageType.heartbeat,
  MessageType.verdicts,
])

interface InboundFrame {
  readonly bytes: Uint8Array
  readonly arrivedMs: number
  readonly compressed: boolean
  decompressing: boolean
  /** The uncompressed body, once it is available. */
  body: Uint8Array | undefined
  fault: unknown
}

/**
 * The receiving half of a link: bounded, in slices, and in order except for `OVERTAKING_TYPES`. Whatever breaks the
 * protocol ends in one `fault`, after which nothing is delivered.
 */
export class Inbound implements SlicedTask {
  private frames: InboundFrame[] = []
  private frameBytes = 0
  /** How many of the first frames have already been searched for messages that overtake. */
  private searchedFrames = 0
  private framesToSearch = 0
  /**
   * Steady Raft traffic must not starve the rest. Before the next search, as much is therefore delivered in order as has
   * overtaken, up to `SEARCH_ABOVE_BYTES`, unless that takes longer than `SEARCH_AFTER_MS`.
   */
  private owedBytes = 0
  private inOrderSinceMs: number | undefined
  /** Nothing overtakes a damaged message of the open frame, whose fault is reported in its turn. */
  private isOpenFrameDamaged = false
  /** The messages that are left of the open frame, and those that a search has found. Both are reversed, so the next one is last. */
  private inOrder: Uint8Array[] = []
  private overtaking: Uint8Array[] = []
  paused = false
  private stopped = false
  private rateTimer: Timer | undefined
  private onDelivered: (() => void) | undefined
  private readonly messageRate: TokenBucket
  private readonly byteRate: TokenBucket

  constructor(
    private readonly channel: Channel,
    private readonly environment: {
      readonly clock: Clock
      readonly scheduler: Scheduler
      readonly compressor: Compressor
    },
    private readonly turns: Turns,
    private readonly counters: LinkCounters,
    private readonly events: { message(message: InboundMessage): void; fault(error: FrameError): void },
  ) {
    const nowUs = environment.clock.monotonicMs() * 1_000
    const bucket = (perSecond: number) => new TokenBucket({ perSecond, burst: perSecond, nowUs })
    this.messageRate = bucket(MAX_MESSAGES_PER_SECOND)
    this.byteRate = bucket(MAX_BYTES_PER_SECOND)
  }

  /** A frame has arrived on the channel. */
  receive(bytes: Uint8Array): void {
    if (this.stopped) return
    this.counters.framesIn += 1
    this.counters.bytesIn += bytes.length
    const arrivedMs = this.environment.clock.monotonicMs()
    let compressed: boolean
    try {
      compressed = isCompressedFrame(bytes)
    } catch (error) {
      // Queue the fault, so that the valid frames before it are delivered first.
      this.enqueue({
        bytes,
        arrivedMs,
        compressed: false,
        decompressing: false,
        body: undefined,
        fault: error,
      })
      return
    }
    const body = compressed ? undefined : bytes.subarray(1)
    this.enqueue({ bytes, arrivedMs, compressed, decompressing: false, body, fault: undefined })
  }

  /** Nothing more will arrive; `done` is called once what has arrived is delivered, unless stopped before. */
  endOfInput(done: () => void): void {
    this.onDelivered = done
    this.turns.request(this)
  }

  /** Delivers nothing more. */
  stop(): void {
    this.stopped = true
    this.onDelivered = undefined
    this.rateTimer?.cancel()
    this.frames = []
    this.inOrder = []
    this.overtaking = []
  }

  workUntil(untilMs: number): boolean {
    const { clock } = this.environment
    let nowMs = clock.monotonicMs()
    while (!this.stopped && this.rateTimer === undefined) {
      if (!this.step(nowMs)) return false
      nowMs = clock.monotonicMs()
      if (nowMs >= untilMs) return !this.stopped
    }
    return false
  }

  /** Delivers a message, or searches or opens a frame. False when there is nothing to do for now. */
  private step(nowMs: number): boolean {
    if (this.overtaking.length > 0) return this.deliverNext(this.overtaking, nowMs)
    if (this.framesToSearch > 0) this.searchNextFrame()
    else if (this.isSearchDue(nowMs)) this.beginSearch()
    else if (this.inOrder.length > 0) return this.deliverNext(this.inOrder, nowMs)
    else return this.openNextFrame()
    return true
  }

  private deliverNext(messages: Uint8Array[], nowMs: number): boolean {
    if (this.waitForRate(nowMs)) return false
    const message = messages.pop()!
    if (messages === this.overtaking) {
      this.owedBytes = Math.min(SEARCH_ABOVE_BYTES, this.owedBytes + message.length)
      this.inOrderSinceMs = undefined
    } else {
      this.inOrderSinceMs ??= nowMs
      const isTimeUp = nowMs - this.inOrderSinceMs >= SEARCH_AFTER_MS
      this.owedBytes = isTimeUp ? 0 : Math.max(0, this.owedBytes - message.length)
    }
    this.deliver(message)
    return true
  }

  private enqueue(frame: InboundFrame): void {
    this.frames.push(frame)
    this.frameBytes += frame.bytes.length
    this.decompressAhead()
    this.adjustFlow()
    this.turns.request(this)
  }

  private isSearchDue(nowMs: number): boolean {
    const oldest = this.frames[this.searchedFrames]
    if (!oldest || oldest.fault !== undefined || this.owedBytes > 0 || this.isOpenFrameDamaged) return false
    return this.frameBytes > SEARCH_ABOVE_BYTES || nowMs - oldest.arrivedMs >= SEARCH_AFTER_MS
  }

  /** The rest of the open frame comes first, because the messages that overtake keep their order among themselves. */
  private beginSearch(): void {
    try {
      this.overtaking = this.inOrder.filter(overtakes)
    } catch {
      this.isOpenFrameDamaged = true
      return
    }
    if (this.overtaking.length > 0) this.inOrder = this.inOrder.filter((each) => !overtakes(each))
    this.framesToSearch = this.frames.length - this.searchedFrames
  }

  /** Takes the messages that overtake from the next frame of a search. */
  private searchNextFrame(): void {
    const frame = this.frames[this.searchedFrames]!
    try {
      if (frame.fault !== undefined) throw frame.fault
      // Control frames are never compressed.
      if (!frame.compressed) this.overtaking = splitBody(frame.body!).filter(overtakes).reverse()
      this.searchedFrames += 1
      this.framesToSearch -= 1
    } catch (error) {
      // The fault is reported in its turn, after the valid frames before it.
      frame.fault = error
      this.framesToSearch = 0
    }
  }

  /** Splits the first frame when it is ready. False when there is none (yet), or it was bad. */
  private openNextFrame(): boolean {
    const frame = this.frames[0]
    if (frame === undefined) {
      this.onDelivered?.()
      return false
    }
    if (frame.fault !== undefined) return this.fault(frame.fault)
    if (frame.body === undefined) return false
    this.frames.shift()
    this.frameBytes -= frame.bytes.length
    const isSearched = this.searchedFrames > 0
    if (isSearched) this.searchedFrames -= 1
    try {
      this.inOrder = splitBody(frame.body).reverse()
      if (isSearched && !frame.compressed) this.inOrder = this.inOrder.filter((each) => !overtakes(each))
    } catch (error) {
      return this.fault(error)
    }
    this.decompressAhead()
    this.adjustFlow()
    return true
  }

  private deliver(bytes: Uint8Array): void {
    this.messageRate.take(1)
    this.byteRate.take(bytes.length)
    this.counters.messagesIn += 1
    try {
      this.events.message(messageOf(bytes))
    } catch (error) {
      this.fault(error)
    }
  }

  private decompressAhead(): void {
    const soonest = Math.min(this.frames.length, MAX_DECOMPRESSED_AHEAD)
    for (let position = 0; position < soonest; position++) {
      const frame = this.frames[position]!
      if (frame.compressed && !frame.decompressing) this.decompress(frame)
    }
  }

  private decompress(frame: InboundFrame): void {
    const { compressor } = this.environment
    frame.decompressing = true
    // The thread pool answers a few turns of the event loop later. While the game makes those turns long, a link would
    // receive one frame a turn and fall ever further behind.
    frame.body = compressor.decompressSmall?.(frame.bytes.subarray(1))
    if (frame.body !== undefined) return
    compressor.decompress(frame.bytes.subarray(1), MAX_FRAME_BYTES).then(
      (body) => {
        frame.body = body
        if (!this.stopped) this.turns.request(this)
      },
      (error: unknown) => {
        frame.fault = error instanceof FrameError ? error : new FrameError(String(error), { cause: error })
        if (!this.stopped) this.turns.request(this)
      },
    )
  }

  /** A peer that exceeds its rate is slowed down, not cut off: its frames wait, then its channel does. */
  private waitForRate(nowMs: number): boolean {
    const nowUs = nowMs * 1_000
    if (this.messageRate.available(nowUs) > 0 && this.byteRate.available(nowUs) > 0) return false
    const readyUs = Math.max(this.messageRate.readyAtUs(), this.byteRate.readyAtUs())
    this.rateTimer = this.environment.scheduler.after((readyUs - nowUs) / 1_000, () => {
      this.rateTimer = undefined
      this.turns.request(this)
    })
    return true
  }

  private adjustFlow(): void {
    const full = this.frameBytes > MAX_INBOUND_BYTES || this.frames.length > MAX_INBOUND_FRAMES
    const roomy = this.frameBytes <= MAX_INBOUND_BYTES / 2 && this.frames.length <= MAX_INBOUND_FRAMES / 2
    if (full && !this.paused) {
      this.paused = true
      this.counters.pauses += 1
      this.channel.pause()
    } else if (roomy && this.paused) {
      this.paused = false
      this.channel.resume()
    }
  }

  /** Reports a protocol violation by the peer. Any other error is a local defect and is rethrown. */
  private fault(error: unknown): false {
    this.stop()
    if (!(error instanceof FrameError)) throw error
    this.events.fault(error)
    return false
  }
}

function overtakes(message: Uint8Array): boolean {
  return OVERTAKING_TYPES.has(messageTypeOf(message))
}

/** @throws FrameError when the bytes do not begin as a message does */
export function messageOf(bytes: Uint8Array): InboundMessage {
  return new LazyMessage(messageTypeOf(bytes), bytes)
}

class LazyMessage implements InboundMessage {
  constructor(
    readonly type: number,
    readonly bytes: Uint8Array,
  ) {}

  decode(): WireTuple {
    return decodeTuple(this.bytes)
  }
}
