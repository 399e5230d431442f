/** So many pieces of a replica cost little, in a backend and for who reads them. */
export const MIN_PIECES = 64
/** A replica has about this many pieces more than its state needs, at most, whatever rewriting them costs. */
export const MAX_PIECES = 4096

interface Written {
  /** Since everything was offered again for the last time. */
  bytes: number
  /** What that took. */
  whole: number
  /** How many pieces it left. */
  pieces: number
  isRewriting: boolean
}

/**
 * When this server offers all its cells of a partition again, in few pieces that replace many. It does so after it has offered as
 * many bytes as the last time took. So it writes at most about twice what it would without, and a backend holds at most about
 * twice the state.
 */
export class Rewriting {
  /** By partition, for the replica that this server writes as. */
  private readonly written = new Map<string, Written>()

  offered(partition: string, bytes: number): void {
    this.of(partition).bytes += bytes
  }

  /** The backend has so many pieces of this server, and everything that it has been offered. */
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
