import { getHeapStatistics } from 'node:v8'
import { MessageChannel } from 'node:worker_threads'

const PIECE_BYTES = 4 * 2 ** 20
/** This stays below V8's 64 MB by enough for what is allocated between two calls. */
const ALLOWED_GROWTH_BYTES = 48 * 2 ** 20

/**
 * Keeps V8 from marking a large heap over and over. V8 starts a full collection whenever array buffers have grown by
 * 64 MB, whatever the size of the heap. One server never notices, but a thousand in one heap would spend half of their
 * time on it. The ballast is buffers that are never touched, and so take no memory. They are dropped as fast as the real
 * ones grow, which leaves full collections to the growth of the heap itself.
 */
export class Ballast {
  private readonly pieces: ArrayBuffer[]
  /** A buffer that is sent into a closed port is freed at once. */
  private readonly drain = new MessageChannel().port1
  private leastBytes = Number.POSITIVE_INFINITY

  constructor(bytes: number) {
    this.pieces = Array.from({ length: Math.floor(bytes / PIECE_BYTES) }, () => new ArrayBuffer(PIECE_BYTES))
    this.drain.close()
  }

  /** Call after every megabyte or so of allocation. */
  trim(): void {
    let bytes = getHeapStatistics().external_memory
    this.leastBytes = Math.min(this.leastBytes, bytes)
    for (; bytes > this.leastBytes + ALLOWED_GROWTH_BYTES; bytes -= PIECE_BYTES) {
      const piece = this.pieces.pop()
      if (piece === undefined) return
      this.drain.postMessage(undefined, [piece])
    }
  }
}
