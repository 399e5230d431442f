import type { ReplicaId } from '../../src/base/model/identity.js'

/** A set of moves, with one bit for each. */
export type Moves = bigint

/** A provisional withdrawal is an 'overdraw' when it is made, and a 'withdraw' too once it is confirmed, or a 'refund' once it is compensated. */
export type MoveKind = 'deposit' | 'withdraw' | 'overdraw' | 'refund' | 'grant'

interface Move extends MoveDetails {
  readonly kind: MoveKind
  readonly by: ReplicaId
  readonly amount: number
  readonly bit: Moves
}

export interface MoveDetails {
  /** A withdrawal that two incarnations confirm has one id, and counts once. */
  readonly id?: string | undefined
  readonly borrower?: ReplicaId | undefined
}

/** Counts the items of one history without reading any cell. A move that no disk holds any more is forgiven, as the manual says. */
export class Books {
  /** The most items that the servers together may still hand out. */
  stock = 0
  /** Whether a move is lost on which another server may have built. The total at rest then has no single right value. */
  hasLostSeenMoves = false
  /** The moves that have reached another server or a backup. */
  seen: Moves = 0n
  /** The rights that servers have claimed from their former replicas, with at most one entry for each step. */
  readonly claims: { readonly by: ReplicaId; readonly amount: number }[] = []
  /** The rights that servers have given back after claiming too many, which may leave them in debt. */
  returnedClaims = 0
  /** The rights that servers have claimed from one former replica and granted to another in the same turn. */
  paidFromClaims = 0
  private lost: Moves = 0n
  /** At most a few for each step. */
  private readonly moves: Move[] = []
  /** The moves that a replica's writes include up to a sequence number, with one entry for each flush. */
  private readonly contents = new Map<string, Moves>()

  /** The rights of grants that no disk holds any more, and which their borrowers may have spent. */
  get lostLoans(): number {
    return this.sum('grant', this.lost & this.seen)
  }

  add(by: ReplicaId, kind: MoveKind, amount: number, { borrower, id }: MoveDetails = {}): Moves {
    const same = id && this.moves.find((move) => move.id === id && !(move.bit & this.lost))
    if (same) return same.bit
    const bit = 1n << BigInt(this.moves.length)
    this.moves.push({ by, kind, amount, bit, borrower, id })
    if (kind === 'deposit') this.stock += amount
    if (kind === 'withdraw') this.stock -= amount
    return bit
  }

  numbered(replica: ReplicaId, number: number, moves: Moves): void {
    this.contents.set(`${replica} ${number}`, moves)
  }

  upTo(replica: ReplicaId, number: number): Moves {
    return this.contents.get(`${replica} ${number}`) ?? 0n
  }

  madeBy(isMaker: (replica: ReplicaId) => boolean, kind?: MoveKind): Moves {
    return this.moves
      .filter((move) => isMaker(move.by) && (kind === undefined || move.kind === kind))
      .reduce((all, { bit }) => all | bit, 0n)
  }

  /** The grants to these replicas that have left their lenders, and that some disk still holds. */
  lentTo(isBorrower: (replica: ReplicaId) => boolean): Moves {
    return this.moves
      .filter(({ borrower }) => borrower !== undefined && isBorrower(borrower))
      .reduce((all, { bit }) => all | (bit & this.seen & ~this.lost), 0n)
  }

  sum(kind: MoveKind, among: Moves): number {
    return this.moves.reduce(
      (sum, move) => sum + (move.kind === kind && move.bit & among ? move.amount : 0),
      0,
    )
  }

  /** Forgives all other moves. A lost deposit or grant that was seen still counts, since its items may have been passed on. */
  keepOnly(held: Moves): void {
    const lost = ((1n << BigInt(this.moves.length)) - 1n) & ~held & ~this.lost
    this.lost |= lost
    // The next incarnation decides the withdrawal again, so a lost refund leaves the total as it is.
    this.hasLostSeenMoves ||= (lost & this.seen & ~this.madeBy(() => true, 'refund')) !== 0n
    this.stock +=
      this.sum('withdraw', lost) +
      this.sum('grant', lost & this.seen) -
      this.sum('deposit', lost & ~this.seen)
  }
}
