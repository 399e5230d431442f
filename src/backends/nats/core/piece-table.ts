import { isWithin, replacedBy, type Span } from '../../driver/core/piece-spans.js'

/** A piece of cells in a stream: its span, and the messages that hold its bytes. */
export interface StoredPiece {
  readonly from: number
  readonly to: number
  readonly bytes: number
  /** Sequences in the stream, in the order of the bytes. */
  readonly parts: readonly number[]
}

/** What becomes of an offered piece. 'known': a larger one contains it. */
export type Verdict = 'gap' | 'known' | 'new'

/** The pieces of one replica, from 0 on without a gap, in the order of their ends. None lies within another one. */
export class PieceTable {
  static readonly EMPTY = new PieceTable([])

  constructor(readonly pieces: readonly StoredPiece[]) {}

  /** The sequence number up to which the pieces cover every write. */
  get end(): number {
    return this.pieces.at(-1)?.to ?? 0
  }

  /** The messages that hold the bytes of these pieces. */
  get parts(): number[] {
    return this.pieces.flatMap(({ parts }) => parts)
  }

  /** The oldest message that holds bytes of these pieces. */
  get oldestPart(): number {
    return Math.min(...this.parts)
  }

  judge(piece: Span): Verdict {
    if (piece.from > this.end) return 'gap'
    return this.pieces.some((stored) => isWithin(piece, stored) && !isWithin(stored, piece)) ? 'known' : 'new'
  }

  /** Returns the table with a new piece added and the pieces that it replaces removed. */
  with(piece: StoredPiece): PieceTable {
    const replaced = new Set(replacedBy(piece, this.pieces))
    const kept = this.pieces.filter((stored) => !replaced.has(stored))
    return new PieceTable([...kept, piece].sort((left, right) => left.to - right.to))
  }
}
