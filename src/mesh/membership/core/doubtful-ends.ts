import { type ReplicaId, serverOfReplica } from '../../../base/model/identity.js'
import { type Cell, type Delta, isCounterCell } from '../../../state/model/cell.js'
import { isUpTo } from '../../../state/model/fold.js'

interface Doubt {
  readonly last: ReplicaId
  /** The revision of the retirement's entry that the proposal compares. */
  readonly revision: number | undefined
  isPressing: boolean
}

/**
 * The retirements whose end this server may have proposed as their heir, without knowing the outcome. A lender that has seen the
 * end takes its grants to the retired server back, while the fold here would still give them to the heir. The heir therefore merges
 * no such grant until the retirement's entry has changed, one way or the other (invariant F4).
 */
export class DoubtfulEnds {
  /** At most one for each open retirement, which the next change of its entry removes. */
  private readonly doubts = new Map<string, Doubt>()

  constructor(private readonly revisionOf: (server: string) => number | undefined) {}

  proposed(last: ReplicaId): void {
    const server = serverOfReplica(last)
    if (!this.doubts.has(server))
      this.doubts.set(server, { last, revision: this.revisionOf(server), isPressing: false })
  }

  entryRead(server: string): void {
    if (this.doubts.get(server)?.revision !== this.revisionOf(server)) this.doubts.delete(server)
  }

  holdsBack({ cells }: Delta): boolean {
    if (this.doubts.size === 0) return false
    const doubt = [...this.doubts.values()].find(({ last }) => cells.some((cell) => givesTo(cell, last)))
    if (doubt) doubt.isPressing = true
    return doubt !== undefined
  }

  /** Whether a delta waits. Writing the entry again then ends the doubt, since only one write can follow each revision. */
  isPressing(server: string): boolean {
    return this.doubts.get(server)?.isPressing === true
  }
}

function givesTo(cell: Cell, last: ReplicaId): boolean {
  if (!isCounterCell(cell)) return false
  const { granted, passed = [] } = cell.value
  return (
    granted.some(([receiver]) => isUpTo(receiver, last)) ||
    passed.some(({ receiver }) => isUpTo(receiver, last))
  )
}
