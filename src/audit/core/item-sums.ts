import type { ForgeryFinding } from '../../mesh/gossip/core/signed-sum.js'
import { addQuantities, subtractQuantities } from '../../state/model/quantity.js'
import { counterContribution, type Quantity } from '../../state/model/rights.js'
import type { CellRow, EntryRow } from '../../state/model/rows.js'
import type { Generation } from '../../state/partition/own-writes.js'
import type { Partition } from '../../state/partition/partition.js'
import type { ProvisionalWithdrawal } from '../../state/partition/provisional.js'

/** The totals of one item in one storage, as one server sees them at one moment. */
export interface ItemSums {
  readonly partition: string
  readonly storage: string
  readonly item: string
  /** Sums over the durable cells of all servers. */
  readonly deposited: bigint
  readonly withdrawn: bigint
  readonly compensated: bigint
  /** The net effect of local writes that are not durable yet. */
  readonly underWay: bigint
  /** Withdrawals of any server that are not settled, as far as seen here. */
  readonly provisional: bigint
  /** Rights of all servers, own writes under way included. */
  readonly rights: bigint
  /** The true sum of items, which may be negative while writes are missing here. */
  readonly quantity: bigint
}

/** The state that an audit reads. */
export interface AuditSources {
  readonly partitions: ReadonlyMap<string, Partition>
  readonly forgeries?: () => readonly ForgeryFinding[]
  /** Local writes that are held outside the partition until they get sequence numbers. */
  readonly unnumbered: (partition: Partition) => readonly Generation[]
  /** An item's undecided withdrawals, by any server. */
  readonly undecided: (
    partition: Partition,
    entry: EntryRow,
  ) => readonly Pick<ProvisionalWithdrawal, 'replica' | 'amount'>[]
}

/**
 * - 'fits': deposited − withdrawn + compensated + under way = quantity = sum of rights, not negative unless
 *   provisional withdrawals explain it.
 * - 'overdrawn': the sum is negative, and no provisional withdrawal explains it. Writes may be missing here. If none is
 *   missing, it is a defect.
 * - 'wrong': it does not add up. That is a defect at any moment.
 */
export type ItemVerdict = 'fits' | 'overdrawn' | 'wrong'

export function judgeItem(sums: ItemSums): ItemVerdict {
  const { deposited, withdrawn, compensated, underWay, provisional, rights, quantity } = sums
  if (deposited - withdrawn + compensated + underWay !== quantity || rights !== quantity) return 'wrong'
  return quantity + provisional >= 0n ? 'fits' : 'overdrawn'
}

/**
 * Checks items one by one. An instance is valid for one turn of the event loop, because it does not see later local
 * writes.
 */
export class ItemAuditor {
  private changes: Map<EntryRow, Quantity> | undefined

  constructor(
    private readonly sources: AuditSources,
    private readonly partition: Partition,
  ) {}

  /** A fast path of `judgeItem` for the common item with no pending writes and no deficit. */
  fitsPlainly(entry: EntryRow): boolean {
    const { folds, table, own } = this.partition
    const total = table.total(entry)
    if (total < 0) return false
    let sum: Quantity = 0
    for (const cell of this.counting(entry))
      sum = addQuantities(sum, counterContribution(folds.valueInFull(cell)))
    return sum === total && addQuantities(this.rights(entry), own.grantsUnderWay(entry)) === total
  }

  look(entry: EntryRow): ItemSums {
    const { partition, sources } = this
    const { folds, table, own } = partition
    let deposited: Quantity = 0
    let withdrawn: Quantity = 0
    let compensated: Quantity = 0
    let provisional: Quantity = 0
    for (const { amount } of sources.undecided(partition, entry))
      provisional = addQuantities(provisional, amount)
    for (const cell of this.counting(entry)) {
      const value = folds.valueInFull(cell)
      deposited = addQuantities(deposited, value.deposited)
      withdrawn = addQuantities(withdrawn, value.withdrawn)
      compensated = addQuantities(compensated, value.compensated)
    }
    return {
      partition: partition.name,
      storage: table.namespaceOf(entry).name,
      item: table.keyOf(entry),
      deposited: BigInt(deposited),
      withdrawn: BigInt(withdrawn),
      compensated: BigInt(compensated),
      underWay: BigInt(this.underWay(entry)),
      provisional: BigInt(provisional),
      rights: BigInt(this.rights(entry)) + BigInt(own.grantsUnderWay(entry)),
      quantity: BigInt(table.total(entry)),
    }
  }

  /** The sum of all replicas' rights: this server's cached rights, plus the others' computed from their cells. */
  private rights(entry: EntryRow): Quantity {
    const { folds, table } = this.partition
    const self = this.partition.ownReplica
    let sum = table.ownRights(entry)
    for (const cell of this.counting(entry)) {
      const value = folds.valueInFull(cell)
      const isOwn = table.replicaOf(cell) === self.index
      if (!isOwn) sum = addQuantities(sum, counterContribution(value))
      for (const [receiver, amount] of value.granted) {
        const isHere = folds.holderOf(entry, receiver) === self.replica
        // Grants between other replicas cancel out. Only grants to or from this server change the others' total.
        if (isOwn && !isHere) sum = addQuantities(sum, amount)
        else if (!isOwn && isHere) sum = subtractQuantities(sum, amount)
      }
    }
    return sum
  }

  /** The entry's cells, except those already folded into a successor's cell. */
  private *counting(entry: EntryRow): IterableIterator<CellRow> {
    const { folds, table } = this.partition
    for (const cell of table.cellsOf(entry)) if (folds.counts(cell)) yield cell
  }

  private underWay(entry: EntryRow): Quantity {
    this.changes ??= this.collectChanges()
    return this.changes.get(entry) ?? 0
  }

  private collectChanges(): Map<EntryRow, Quantity> {
    const { partition, sources } = this
    const changes = new Map<EntryRow, Quantity>()
    for (const generation of [...partition.generationsUnderWay(), ...sources.unnumbered(partition)]) {
      for (const { entry, deposited, withdrawn, compensated } of generation) {
        const change = subtractQuantities(addQuantities(deposited, compensated), withdrawn)
        if (change !== 0) changes.set(entry, addQuantities(changes.get(entry) ?? 0, change))
      }
    }
    return changes
  }
}
