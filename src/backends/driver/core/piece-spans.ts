/** The writes of one replica with numbers in (`from`, `to`]. */
export interface Span {
  readonly from: number
  readonly to: number
}

/** True also for equal spans. */
export function isWithin(piece: Span, other: Span): boolean {
  return piece.from >= other.from && piece.to <= other.to
}

/**
 * The stored pieces that a new piece replaces: those that end within its span, except the earliest one that overlaps
 * its start. That piece and the new one together cover the rest. Replacing only fully contained pieces is not
 * enough, because piece boundaries shift each time a writer offers its state again, and the store would keep every
 * copy (src/backends/README.md).
 * @param stored in any order; none lies within another, and the new piece lies within no larger one
 */
export function replacedBy<Piece extends Span>(piece: Span, stored: readonly Piece[]): Piece[] {
  const ending = stored.filter(({ to }) => to >= piece.from && to <= piece.to)
  const start = ending.reduce((least, { from }) => Math.min(least, from), piece.from)
  return ending.filter(({ from }) => from > start || from >= piece.from)
}
