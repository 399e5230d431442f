import { MAX_MESSAGE_BYTES, MAX_PARTED_BYTES } from '../../base/codec/wire-value.js'
import { InvalidArgumentError } from '../../base/model/errors.js'
import type { Channel } from '../../base/ports/environment.js'
import { COMPRESS_ABOVE_BYTES, encodeFrame, MAX_MESSAGES_PER_FRAME } from './frame.js'
import type { FrameCompression, PreparedFrame } from './frame-compression.js'
import {
  type LinkCounters,
  MAX_BULK_QUEUE_BYTES,
  MAX_CONTROL_QUEUE_BYTES,
  MAX_CONTROL_QUEUE_MESSAGES,
} from './link.js'
import { MessageQueue } from './message-queue.js'

/** Messages are gathered into frames of about this size; control never waits behind more than a few of them. */
const FRAME_TARGET_BYTES = 64 * 1024
/** Gathered messages come a few times a second rather than with every tick, so compressing them pays from this size on. */
const COMPRESS_GATHERED_ABOVE_BYTES = 4 * 1024
/** Bulk goes to the channel while it has less than this on its way: about 2 ms of a fast link. */
const BULK_WINDOW_BYTES = 256 * 1024
/** Control messages have a larger window, so that they still pass when bulk has filled its own. */
const CONTROL_WINDOW_BYTES = 1024 * 1024
/**
 * Bulk waits while the peer has not yet handled this much of it, which is half of `MAX_INBOUND_BYTES`. Otherwise a lagging
 * peer would stop reading, and the messages that overtake in its queue would be stuck in the sockets.
 */
export const MAX_UNHANDLED_BYTES = 1024 * 1024
/** The peer is asked several times in each such window, so that a peer that keeps up never runs out of bulk. */
const ASK_EVERY_BYTES = MAX_UNHANDLED_BYTES / 4
/** Bulk frames made ahead, so that the thread pool compresses one while another is sent. */
const MAX_FRAMES_AHEAD = 2
/** `bulkDrained` comes once the bulk queue is down to this. */
const BULK_RESUME_BYTES = MAX_BULK_QUEUE_BYTES / 2

interface BulkFrame {
  /** Uncompressed frame, kept until it is sent so that closing never has to wait for a thread. */
  readonly plain: Uint8Array
  readonly messages: number
  /** The bytes that these messages counted for in the bulk queue. */
  readonly queuedBytes: number
  /** What goes out; undefined while it is being compressed. */
  ready: Uint8Array | undefined
}

/** What the sending half needs from its link. */
export interface OutboundEvents {
  bulkDrained(): void
  controlOverflow(): void
  /** Sends a control message that the peer answers in its turn, and calls `handled` at that answer. */
  askPeer(handled: () => void): void
}

/**
 * The sending half of a link: two bounded queues, gathered into frames at the end of the current job. So a lone message
 * leaves at once and a burst leaves together. Control goes first and is never compressed; bulk keeps its order whatever
 * the thread pool does.
 */
export class Outbound {
  private readonly control = new MessageQueue()
  private readonly bulk = new MessageQueue()
  /** A frame with one of these bulk messages is not compressed. */
  private readonly dense = new WeakSet<Uint8Array>()
  /** These bulk messages never get a frame of their own. */
  private readonly gathered = new WeakSet<Uint8Array>()
  private framesAhead: BulkFrame[] = []
  private aheadBytes = 0
  private unhandledBytes = 0
  /** The part of `unhandledBytes` about which the peer has not been asked yet. */
  private unaskedBytes = 0
  private isPaced = true
  private flushQueued = false
  private bulkRefused = false
  private closed = false
  private readonly hasOwnFrame = (message: Uint8Array): boolean => this.sharedFrameOf(message) !== undefined
  private readonly isGathered = (message: Uint8Array): boolean => this.gathered.has(message)

  constructor(
    private readonly channel: Channel,
    /** Undefined: this link does not compress. */
    private readonly compression: FrameCompression | undefined,
    private readonly counters: LinkCounters,
    private readonly events: OutboundEvents,
    /** Whether a few control and bulk messages share a frame, as the acknowledgements and the delta of a beat do. */
    private readonly joinsQueues = false,
  ) {}

  get bulkBufferedBytes(): number {
    return this.bulk.bytes + this.aheadBytes
  }

  /** Bytes of the largest bulk message that waits. */
  get largestBulkBytes(): number {
    return this.bulk.largest
  }

  sendControl(message: Uint8Array): void {
    requireSize(message, MAX_MESSAGE_BYTES)
    if (this.closed) return
    this.control.push(message)
    const full =
      this.control.bytes > MAX_CONTROL_QUEUE_BYTES || this.control.length > MAX_CONTROL_QUEUE_MESSAGES
    if (full) this.events.controlOverflow()
    else this.queueFlush()
  }

  sendBulk(message: Uint8Array): boolean {
    requireSize(message, MAX_PARTED_BYTES)
    if (this.closed) return false
    const { bulkBufferedBytes } = this
    // Accept any message once the queue is at most half full, so that one larger than the queue can be sent too.
    if (bulkBufferedBytes > BULK_RESUME_BYTES && bulkBufferedBytes + message.length > MAX_BULK_QUEUE_BYTES) {
      this.bulkRefused = true
      return false
    }
    this.bulk.push(message)
    if (!this.dense.has(message) && !this.gathered.has(message)) this.compression?.queued(message)
    this.queueFlush()
    return true
  }

  sendDense(message: Uint8Array): boolean {
    this.dense.add(message)
    return this.sendBulk(message)
  }

  sendGathered(message: Uint8Array): boolean {
    this.gathered.add(message)
    return this.sendBulk(message)
  }

  /** The channel has space again. */
  flush(): void {
    if (this.closed) return
    if (this.joinsQueues && this.fitsOneFrame) this.sendJointFrame()
    this.flushControl()
    this.flushBulk()
    if (this.bulkRefused && this.bulkBufferedBytes <= BULK_RESUME_BYTES) {
      this.bulkRefused = false
      this.events.bulkDrained()
    }
  }

  /** From now on, bulk leaves as fast as the channel takes it. */
  stopPacing(): void {
    this.isPaced = false
    this.queueFlush()
  }

  /** Hands everything to the channel, whatever its window, with `last` at the end, and takes nothing more. */
  finish(last: Uint8Array): void {
    if (this.closed) return
    while (this.control.length > 0) this.sendControlFrame()
    for (const frame of this.framesAhead) this.sendFrame(frame.plain, frame.messages)
    while (this.bulk.length > 0) {
      const messages = this.bulk.take(FRAME_TARGET_BYTES, MAX_MESSAGES_PER_FRAME)
      this.sendFrame(encodeFrame(messages), messages.length)
    }
    this.sendFrame(encodeFrame([last]), 1)
    this.discard()
  }

  /** Drops what is queued; the channel is gone. */
  discard(): void {
    this.closed = true
    this.control.clear()
    this.bulk.clear()
    this.framesAhead = []
    this.aheadBytes = 0
  }

  private queueFlush(): void {
    if (this.flushQueued) return
    this.flushQueued = true
    queueMicrotask(() => {
      this.flushQueued = false
      this.flush()
    })
  }

  /** Whether both queues could leave now, with too little bulk to be compressed. */
  private get fitsOneFrame(): boolean {
    const { bulk, control } = this
    if (control.length === 0 || bulk.length === 0 || this.framesAhead.length > 0) return false
    return (
      control.bytes + bulk.bytes <= COMPRESS_ABOVE_BYTES &&
      control.length + bulk.length <= MAX_MESSAGES_PER_FRAME &&
      this.channel.bufferedBytes < BULK_WINDOW_BYTES &&
      this.unhandledBytes < MAX_UNHANDLED_BYTES &&
      !bulk.some(this.hasOwnFrame) &&
      (bulk.bytes <= COMPRESS_GATHERED_ABOVE_BYTES || !bulk.some(this.isGathered))
    )
  }

  private sendJointFrame(): void {
    const messages = [this.control, this.bulk].flatMap((queue) =>
      queue.take(FRAME_TARGET_BYTES, MAX_MESSAGES_PER_FRAME),
    )
    const frame = encodeFrame(messages)
    this.sendFrame(frame, messages.length)
    if (this.isPaced) this.countUnhandled(frame.length)
  }

  private flushControl(): void {
    while (this.control.length > 0 && this.channel.bufferedBytes < CONTROL_WINDOW_BYTES)
      this.sendControlFrame()
  }

  private sendControlFrame(): void {
    const messages = this.control.take(FRAME_TARGET_BYTES, MAX_MESSAGES_PER_FRAME)
    this.sendFrame(encodeFrame(messages), messages.length)
  }

  private flushBulk(): void {
    while (true) {
      while (this.framesAhead.length < MAX_FRAMES_AHEAD && this.bulk.length > 0) this.prepareBulkFrame()
      const next = this.framesAhead[0]
      if (next?.ready === undefined || this.channel.bufferedBytes >= BULK_WINDOW_BYTES) return
      if (this.isPaced && this.unhandledBytes >= MAX_UNHANDLED_BYTES) return
      this.framesAhead.shift()
      this.aheadBytes -= next.queuedBytes
      this.sendFrame(next.ready, next.messages)
      if (this.isPaced) this.countUnhandled(next.ready.length)
    }
  }

  private countUnhandled(bytes: number): void {
    this.unhandledBytes += bytes
    this.unaskedBytes += bytes
    if (this.unaskedBytes < ASK_EVERY_BYTES) return
    const asked = this.unaskedBytes
    this.unaskedBytes = 0
    this.events.askPeer(() => {
      this.unhandledBytes -= asked
      this.queueFlush()
    })
    // The question must follow this frame directly, or its answer would also wait for the next ones.
    this.flushControl()
  }

  private prepareBulkFrame(): void {
    const queuedBefore = this.bulk.bytes
    const messages = this.bulk.take(FRAME_TARGET_BYTES, MAX_MESSAGES_PER_FRAME, this.hasOwnFrame)
    const queuedBytes = queuedBefore - this.bulk.bytes
    const { plain, ready } = this.sharedFrameOf(messages[0]!) ?? this.frameOf(messages)
    const frame: BulkFrame = { plain, messages: messages.length, queuedBytes, ready: undefined }
    this.framesAhead.push(frame)
    this.aheadBytes += queuedBytes
    if (!(ready instanceof Promise)) frame.ready = ready
    else
      void ready.then((bytes) => {
        frame.ready = bytes
        this.flush()
      })
  }

  private sharedFrameOf(message: Uint8Array): PreparedFrame | undefined {
    return this.gathered.has(message) ? undefined : this.compression?.sharedFrameOf(message)
  }

  private frameOf(messages: readonly Uint8Array[]): PreparedFrame {
    const plain = encodeFrame(messages)
    const leastBytes = messages.some(this.isGathered) ? COMPRESS_GATHERED_ABOVE_BYTES : COMPRESS_ABOVE_BYTES
    const isWorthIt = plain.length > leastBytes && !messages.some((each) => this.dense.has(each))
    return { plain, ready: this.compression && isWorthIt ? this.compression.compress(plain) : plain }
  }

  private sendFrame(frame: Uint8Array, messages: number): void {
    this.counters.framesOut += 1
    this.counters.messagesOut += messages
    this.counters.bytesOut += frame.length
    this.channel.send(frame)
  }
}

function requireSize(message: Uint8Array, maxBytes: number): void {
  if (message.length === 0 || message.length > maxBytes) {
    throw new InvalidArgumentError(`a message has 1 to ${maxBytes} bytes, not ${message.length}`)
  }
}
