import { MAX_MESSAGE_BYTES } from '../../base/codec/wire-value.js'
import type { Compressor } from '../../base/ports/environment.js'
import { COMPRESS_ABOVE_BYTES, compressedFrame, encodeFrame } from './frame.js'

/** Below this, every receiver would spend more on setting up zlib than the few saved bytes are worth. */
export const SHARE_ABOVE_BYTES = 1024
/** A message that is too small to be compressed for one link needs this many links, and this many bytes on all of them. */
export const MIN_SHARING_LINKS = 3
export const MIN_SHARED_BYTES = 16 * 1024
/** A shared frame is sent compressed only if it has shrunk to this part of its size. */
const WORTHWHILE_RATIO = 0.75
/** After a message that has shrunk less, this many are not tried, since the next ones probably resemble it. */
export const SKIPPED_AFTER_POOR_RATIO = 15

/** A frame whose compression, if it gets any, has begun. */
export interface PreparedFrame {
  readonly plain: Uint8Array
  /** What goes out. The promise never rejects. */
  readonly ready: Uint8Array | Promise<Uint8Array>
}

interface Audience {
  links: number
  /** Set by the first link that is about to send the message. */
  frame?: PreparedFrame | 'none'
}

/**
 * Compresses the frames of all links of a node. A delta goes to every link as the same bytes, so a large one gets a frame
 * of its own, which is compressed once. That pays at a size at which compressing for each link would not.
 */
export class FrameCompression {
  /** An entry, whose frames are at most twice as large as its message, goes with that message. */
  private readonly audiences = new WeakMap<Uint8Array, Audience>()
  private toSkip = 0

  constructor(private readonly compressor: Compressor) {}

  /** A link has queued the message. Links send at the end of the job, when all of them have been counted. */
  queued(message: Uint8Array): void {
    if (message.length <= SHARE_ABOVE_BYTES || message.length > MAX_MESSAGE_BYTES) return
    const audience = this.audiences.get(message)
    if (audience) audience.links += 1
    else this.audiences.set(message, { links: 1 })
  }

  /** Returns the message's own frame, or undefined if each link is to gather it with its other messages. */
  sharedFrameOf(message: Uint8Array): PreparedFrame | undefined {
    const audience = message.length > SHARE_ABOVE_BYTES ? this.audiences.get(message) : undefined
    if (audience === undefined) return undefined
    audience.frame ??= this.isWorthSharing(message.length, audience.links) ? this.share(message) : 'none'
    return audience.frame === 'none' ? undefined : audience.frame
  }

  /** Compresses a frame in the thread pool. It stays plain if it does not shrink. */
  compress(plain: Uint8Array): Promise<Uint8Array> {
    return this.compressor.compress(plain.subarray(1)).then(
      (body) => (body.length < plain.length - 1 ? compressedFrame(body) : plain),
      // Compression failed for lack of memory or threads, so send the frame uncompressed.
      () => plain,
    )
  }

  private isWorthSharing(bytes: number, links: number): boolean {
    if (bytes > COMPRESS_ABOVE_BYTES) return links > 1
    if (links < MIN_SHARING_LINKS || bytes * links < MIN_SHARED_BYTES) return false
    if (this.toSkip === 0) return true
    this.toSkip -= 1
    return false
  }

  private share(message: Uint8Array): PreparedFrame {
    const plain = encodeFrame([message])
    if (message.length > COMPRESS_ABOVE_BYTES) return { plain, ready: this.compress(plain) }
    // The thread pool answers some turns of the event loop later, and a loan or an awaited move may depend on this delta.
    const body = this.compressor.compressSmall?.(plain.subarray(1))
    const ready = body
      ? this.ifWorthwhile(compressedFrame(body), plain)
      : this.compress(plain).then((frame) => this.ifWorthwhile(frame, plain))
    return { plain, ready }
  }

  private ifWorthwhile(compressed: Uint8Array, plain: Uint8Array): Uint8Array {
    if (compressed.length <= WORTHWHILE_RATIO * plain.length) return compressed
    this.toSkip = SKIPPED_AFTER_POOR_RATIO
    return plain
  }
}
