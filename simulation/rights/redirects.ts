import type { ReplicaId } from '../../src/base/model/identity.js'
import { isOfServer } from '../../src/state/model/fold.js'
import type { Server } from './server.js'

interface Redirect {
  readonly lender: ReplicaId
  readonly borrower: ReplicaId
  readonly holder: ReplicaId
  /** The lender's counter cells above this sequence number name the holder instead of the borrower. */
  readonly above: number
}

/** Follows the grants that their lenders readdress because another replica has folded the borrower. */
export class Redirects {
  /** At most a few for each step. */
  private readonly all: Redirect[] = []

  /** Call it before a server numbers its writes. */
  note({ entry, partition, replica: lender }: Server): void {
    const { folds, own, ownReplica, table } = partition
    if (entry === undefined || folds.isEmpty || own.isEmpty) return
    for (const row of table.cellsOf(entry)) {
      if (!folds.isOwnOrFormer(row) || !folds.counts(row)) continue
      for (const borrower of table.counters.receivers(row)) {
        const holder = folds.holderOf(entry, borrower)
        if (holder !== borrower && holder !== lender)
          this.all.push({ lender, borrower, holder, above: ownReplica.known })
      }
    }
  }

  /** The redirected grants that one of these servers has, while none has the fold that they follow. */
  outlivingTheirFolds(servers: readonly Server[], hasOverdraws: boolean): Redirect[] {
    return this.all.filter(
      (redirect) =>
        (hasOverdraws || !isLeftToAClaim(redirect, servers)) &&
        servers.some((server) => hasRedirect(server, redirect)) &&
        !servers.some((server) => hasFold(server, redirect)),
    )
  }
}

/** A later incarnation then claims from both replicas, and must net the loan against the debt. */
function isLeftToAClaim({ borrower, holder }: Redirect, servers: readonly Server[]): boolean {
  return isOfServer(holder, borrower) && !servers.some(({ replica }) => replica === holder)
}

function hasRedirect({ entry, partition }: Server, { above, borrower, lender }: Redirect): boolean {
  const state = partition.replica(lender)
  if (entry === undefined || !state) return false
  const { table } = partition
  const row = table.findCell(entry, state.index)
  return row >= 0 && table.numberOf(row) > above && !table.counters.receivers(row).includes(borrower)
}

function hasFold({ entry, partition: { folds } }: Server, { borrower }: Redirect): boolean {
  return folds.isReleased(borrower) || (entry !== undefined && folds.holderOf(entry, borrower) !== borrower)
}
