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
 * While more than this waits, the frames that have arrived are searched for messages that overtake. As much is then
 * delivered in order before the next search, so that steady Raft traffic cannot starve the rest.
 */
export const SEARCH_EVERY_BYTES = 16 * 1024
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
  private bytesUntilSearch = 0
  private messages: Uint8Array[] = []
  private nextMessage = 0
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
    let compressed: boolean
    try {
      compressed = isCompressedFrame(bytes)
    } catch (error) {
      // Queue the fault, so that the valid frames before it are delivered first.
      this.enqueue({ bytes, compressed: false, decompressing: false, body: undefined, fault: error })
      return
    }
    const body = compressed ? undefined : bytes.subarray(1)
    this.enqueue({ bytes, compressed, decompressing: false, body, fault: undefined })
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
    this.messages = []
  }

  workUntil(untilMs: number): boolean {
    const { clock } = this.environment
    while (!this.stopped && this.rateTimer === undefined) {
      if (this.nextMessage === this.messages.length && !this.searchNextFrame() && !this.openNextFrame())
        return false
      if (this.stopped) return false
      // A frame may have no message that overtakes, or no other.
      if (this.messages.length > 0) {
        if (this.waitForRate(clock.monotonicMs())) return false
        this.deliver(this.messages[this.nextMessage++]!)
      }
      if (clock.monotonicMs() >= untilMs) return !this.stopped
    }
    return false
  }

  private enqueue(frame: InboundFrame): void {
    this.frames.push(frame)
    this.frameBytes += frame.bytes.length
    this.decompressAhead()
    this.adjustFlow()
    this.turns.request(this)
  }

  /** During a backlog, takes the messages that overtake from the next frame. False when there is no frame to search. */
  private searchNextFrame(): boolean {
    if (this.bytesUntilSearch === 0 && this.frameBytes > SEARCH_EVERY_BYTES) {
      this.bytesUntilSearch = SEARCH_EVERY_BYTES
      this.framesToSearch = this.frames.length - this.searchedFrames
    }
    if (this.framesToSearch === 0) return false
    const frame = this.frames[this.searchedFrames]!
    try {
      if (frame.fault !== undefined) throw frame.fault
      // Control frames are never compressed.
      this.messages = frame.compressed ? [] : splitBody(frame.body!).filter(overtakes)
    } catch (error) {
      // The fault is reported in its turn, after the valid frames before it.
      frame.fault = error
      this.framesToSearch = 0
      return false
    }
    this.nextMessage = 0
    this.searchedFrames += 1
    this.framesToSearch -= 1
    return true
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
      this.messages = splitBody(frame.body)
      if (isSearched && !frame.compressed) this.messages = this.messages.filter((each) => !overtakes(each))
      this.nextMessage = 0
    } catch (error) {
      return this.fault(error)
    }
    // The messages that have overtaken do not count, or their spent frames would pile up.
    const leftBytes = frame.compressed
      ? frame.bytes.length
      : this.messages.reduce((sum, { length }) => sum + length, 0)
    this.bytesUntilSearch = Math.max(0, this.bytesUntilSearch - leftBytes)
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
