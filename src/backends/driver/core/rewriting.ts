/** Up to this many pieces of a replica are cheap to store and read, so they are never compacted. */
export const MIN_PIECES = 64
/** Roughly the most surplus pieces that a replica keeps before they are rewritten regardless of cost. */
export const MAX_PIECES = 4096

interface Written {
  /** The bytes offered since the last rewrite. */
  bytes: number
  /** The bytes of the last rewrite. */
  whole: number
  /** The number of pieces after the last rewrite. */
  pieces: number
  isRewriting: boolean
}

/**
 * Decides when this server compacts its pieces of a partition by offering all its cells again. A rewrite is due once
 * as many bytes have been offered as the last rewrite took. That bounds write amplification to about two, and the
 * backend's size to about twice the state.
 */
export class Rewriting {
  /** What was offered to the backend for the replica that this server writes as. It has one row for each partition. */
  private readonly written = new Map<string, Written>()

  offered(partition: string, bytes: number): void {
    this.of(partition).bytes += bytes
  }

  /**
   * Whether a rewrite should start now. Call it with this server's piece count once the backend holds everything
   * offered.
   */
  isDue(partition: string, pieces: number): boolean {
    const written = this.of(partition)
    if (written.isRewriting) {
      written.whole = written.bytes
      written.pieces = pieces
      written.bytes = 0
      written.isRewriting = false
    }
    const areTooMany = pieces > written.pieces + MAX_PIECES
    if (pieces <= MIN_PIECES || (written.bytes < written.whole && !areTooMany)) return false
    written.bytes = 0
    written.isRewriting = true
    return true
  }

  private of(partition: string): Written {
    let written = this.written.get(partition)
    if (!written) {
      written = { bytes: 0, whole: 0, pieces: 0, isRewriting: false }
      this.written.set(partition, written)
    }
    return written
  }
}
