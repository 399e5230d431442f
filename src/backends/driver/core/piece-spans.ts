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
 * The stored pieces that a new one replaces: those that end in it, except the first one that leads up to it. That one and
 * the new one cover the others. To replace only those within it is not enough. Each time a writer offers its state
 * again, the ends of its pieces have moved a little. So the store would keep every copy (docs/guide/writing-a-backend.md).
 * @param stored in any order; none lies within another one, and the new piece lies within none that is larger
 */
export function replacedBy<Piece extends Span>(piece: Span, stored: readonly Piece[]): Piece[] {
  const ending = stored.filter(({ to }) => to >= piece.from && to <= piece.to)
  const start = ending.reduce((least, { from }) => Math.min(least, from), piece.from)
  return ending.filter(({ from }) => from > start || from >= piece.from)
}
