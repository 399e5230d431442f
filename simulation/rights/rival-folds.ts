import type { ReplicaId } from '../../src/base/model/identity.js'
import { FoldWriter } from '../../src/state/gc/fold-writer.js'
import { isUpTo } from '../../src/state/model/fold.js'
import type { Books, Moves } from './books.js'
import type { Server } from './server.js'

interface BegunFold {
  readonly by: ReplicaId
  readonly last: ReplicaId
  /** The fold's writes have higher sequence numbers than this. */
  readonly above: number
  /** How far its maker knew each of the folded replicas. */
  readonly taken: ReadonlyMap<ReplicaId, number>
  readonly moves: Moves
}

/** Follows each fold into the replicas that inherit it, to tell where those of a claimant and an heir meet in one cell. */
export class RivalFolds {
  /** At most a few for each step. */
  private readonly all: BegunFold[] = []

  constructor(private readonly books: Books) {}

  note({ partition, replica: by }: Server, last: ReplicaId): void {
    // The driver also reports the folds that its writer has declined.
    if (!new FoldWriter(partition).hasBegun(last)) return
    const folded = partition.replicas().filter(({ replica }) => isUpTo(replica, last))
    const taken = new Map(folded.map(({ known, replica }) => [replica, known]))
    const moves = folded.reduce((all, { known, replica }) => all | this.books.upTo(replica, known), 0n)
    this.all.push({ by, last, above: partition.ownReplica.known, taken, moves })
  }

  /** The moves that have reached `holder` both in the claimant's fold of its former replicas and in an heir's. */
  carriedTwice(claimant: ReplicaId, holder: ReplicaId): Moves {
    let ofClaimant = 0n
    let ofHeirs = 0n
    for (const { by, last, moves } of this.heldBy(holder)) {
      // A fold that covers the claimant too only passes the claimant's fold on.
      if (last === claimant || !isUpTo(last, claimant)) continue
      if (by === claimant) ofClaimant |= moves
      else if (!isUpTo(by, claimant)) ofHeirs |= moves
    }
    // A loan to the holder itself cancels out in its cell.
    return ofClaimant & ofHeirs & ~this.books.lentTo((borrower) => borrower === holder)
  }

  /** The replica's own folds, and those that it has inherited through any number of successors. */
  private heldBy(holder: ReplicaId): Set<BegunFold> {
    const held = new Set(this.all.filter(({ by }) => by === holder))
    for (const { taken } of held)
      for (const fold of this.all) if ((taken.get(fold.by) ?? 0) > fold.above) held.add(fold)
    return held
  }
}
