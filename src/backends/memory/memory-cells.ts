import type { CellPiece, CellPosition, CellQuery } from '../../base/ports/backend.js'
import { isWithin, replacedBy } from '../driver/core/piece-spans.js'

/** The pieces of one cluster: per partition and replica in ascending order, and without a gap. */
export class MemoryCells {
  /**
   * The pieces by partition and replica, about twice the size of the state. A piece is removed when its writer has
   * replaced it, or its replica is folded.
   */
  readonly #pieces = new Map<string, Map<string, readonly CellPiece[]>>()

  /** Returns an independent copy of the current contents. */
  copy(): MemoryCells {
    const copy = new MemoryCells()
    for (const [partition, replicas] of this.#pieces) copy.#pieces.set(partition, new Map(replicas))
    return copy
  }

  positions(partition: string): CellPosition[] {
    return [...(this.#pieces.get(partition) ?? [])].map(([replica, pieces]) => {
      return { replica, to: endOf(pieces), pieces: pieces.length }
    })
  }

  read({ partition, replica, after, maxBytes }: CellQuery): CellPiece[] {
    const found: CellPiece[] = []
    let bytes = 0
    for (const piece of this.#pieces.get(partition)?.get(replica) ?? []) {
      if (piece.to <= after) continue
      if (bytes >= maxBytes) break
      found.push(piece)
      bytes += piece.bytes.length
    }
    return found
  }

  offer(pieces: readonly CellPiece[]): boolean {
    let areTaken = true
    for (const piece of pieces) if (!this.#take(piece)) areTaken = false
    return areTaken
  }

  forget(partition: string, replica: string): void {
    const replicas = this.#pieces.get(partition)
    replicas?.delete(replica)
    if (replicas?.size === 0) this.#pieces.delete(partition)
  }

  /** Returns false for a piece that leaves a gap. */
  #take(piece: CellPiece): boolean {
    const replicas = this.#pieces.get(piece.partition) ?? new Map<string, readonly CellPiece[]>()
    const stored = replicas.get(piece.replica) ?? []
    if (piece.from > endOf(stored)) return false
    // Skip contained pieces, which keeps the order of the pieces' ends equal to that of their starts.
    if (stored.some((other) => isWithin(piece, other) && !isWithin(other, piece))) return true
    const replaced = new Set(replacedBy(piece, stored))
    const kept = stored.filter((other) => !replaced.has(other))
    kept.push(piece)
    kept.sort((left, right) => left.to - right.to)
    replicas.set(piece.replica, kept)
    this.#pieces.set(piece.partition, replicas)
    return true
  }
}

function endOf(pieces: readonly CellPiece[]): number {
  return pieces.at(-1)?.to ?? 0
}
