import { isWithin, replacedBy, type Span } from '../../driver/core/piece-spans.js'

/** What an offer changes in the pieces of one replica. */
export interface Taken<Piece extends Span> {
  /** The replica's new position: the end of its last piece. */
  readonly position: number
  /** The ends of the stored pieces to delete. */
  readonly removed: readonly number[]
  /** In ascending order of their ends, of which no two are the same. */
  readonly added: readonly Piece[]
  /** No piece was refused because it would leave a gap. */
  readonly isWhole: boolean
}

/**
 * Decides what becomes of offered pieces. See `replacedBy`. One that lies within another brings nothing new.
 * @param position how far the store has come
 * @param stored at least the stored pieces that end at or behind the beginning of an offered one. None lies within another
 */
export function takePieces<Piece extends Span>(
  position: number,
  stored: readonly Span[],
  offered: readonly Piece[],
): Taken<Piece> {
  let end = position
  let isWhole = true
  const kept = new Map<number, Span>(stored.map((span) => [span.to, span]))
  const removed = new Set<number>()
  const added = new Map<number, Piece>()
  for (const piece of offered) {
    if (piece.from > end) {
      isWhole = false
      continue
    }
    const others = [...kept.values()]
    if (others.some((other) => isWithin(piece, other) && !isWithin(other, piece))) continue
    for (const other of replacedBy(piece, others)) {
      kept.delete(other.to)
      if (!added.delete(other.to)) removed.add(other.to)
    }
    kept.set(piece.to, piece)
    added.set(piece.to, piece)
    end = Math.max(end, piece.to)
  }
  const ascending = [...added.values()].sort((left, right) => left.to - right.to)
  return { position: end, removed: [...removed], added: ascending, isWhole }
}
