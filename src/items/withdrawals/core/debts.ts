import type { ReplicaId } from '../../../base/model/identity.js'
import { addQuantities, subtractQuantities } from '../../../state/model/quantity.js'
import { greater, lesser, notNegative, type Quantity } from '../../../state/model/rights.js'
import type { EntryRow } from '../../../state/model/rows.js'
import type { OwnWrite } from '../../../state/partition/own-writes.js'
import type { Partition } from '../../../state/partition/partition.js'
import type { ProvisionalWithdrawal } from '../../../state/partition/provisional.js'
import { TAKING_BACK } from './held-deposits.js'
import type { ItemEntries } from './item-entries.js'
import { attainable, byId, visibleOverdraw } from './overdraw.js'
import type { ProvisionalIndex } from './provisional-index.js'
import type { SettlementConditions } from './settlement-conditions.js'
import type { WithheldRights } from './withheld-rights.js'

/**
 * Computes what this server owes for an item, both as its current replica and for its former incarnations, whose
 * open withdrawals no other server can settle (invariant W6). The server covers a former debt by granting its own
 * rights to the former replica. That replica can no longer write, so the grant can only pay off the debt.
 */
export class Debts {
  constructor(
    private readonly partition: Partition,
    private readonly entries: ItemEntries,
    private readonly index: ProvisionalIndex,
    private readonly conditions: SettlementConditions,
    private readonly withheld: WithheldRights,
  ) {}

  /**
   * Returns the rights that may be spent. They exclude another session's unsaved insertions, and are only fresh deposits while
   * local writes may be missing (invariant W7).
   */
  spendable(entry: EntryRow, spender?: string): Quantity {
    const { own } = this.partition
    const rights = subtractQuantities(own.rights(entry), this.withheld.from(entry, spender))
    return this.conditions.isCertain() ? rights : lesser(rights, own.fresh.of(entry))
  }

  /** Returns the sums of the undecided withdrawals that this server may settle now, by replica. */
  undecided(entry: EntryRow): [maker: ReplicaId, sum: Quantity][] {
    return [...this.index.undecidedSums(entry)].filter(([replica]) => this.maySettle({ replica }))
  }

  /** Returns one replica's undecided withdrawals, sorted by id. */
  undecidedOf(entry: EntryRow, maker: ReplicaId): ProvisionalWithdrawal[] {
    return this.index
      .undecided(entry)
      .filter(({ replica }) => replica === maker)
      .sort(byId)
  }

  maySettle(withdrawal: Pick<ProvisionalWithdrawal, 'replica'>): boolean {
    if (withdrawal.replica === this.self) return true
    const { folds, writtenElsewhere } = this.partition
    if (writtenElsewhere.has(withdrawal.replica) || folds.isReclaimedElsewhere(withdrawal.replica))
      return false
    return this.index.isOwn(withdrawal) && this.conditions.knowsFormer()
  }

  /** Returns the debt of one of this server's replicas, after counting the grants to it that are still pending. */
  of(entry: EntryRow, maker: ReplicaId): Quantity {
    const { own, table } = this.partition
    if (maker === this.self) return notNegative(-own.rights(entry))
    const held = this.partition.rightsOf(entry).get(maker) ?? 0
    const underWay = subtractQuantities(own.grantedTotal(entry, maker), table.ownGrantTo(entry, maker))
    return notNegative(-addQuantities(held, underWay))
  }

  /**
   * Returns how much of a replica's undecided withdrawals no final rights cover. An unsaved insertion covers none,
   * because it may yet be undone (invariant W27).
   */
  uncovered(entry: EntryRow, maker: ReplicaId): Quantity {
    const debt = this.of(entry, maker)
    if (maker !== this.self) return debt
    const lacking = subtractQuantities(this.ownUndecided(entry), this.covering(entry))
    return greater(lacking, debt)
  }

  /**
   * Returns what the undo of the spender's insertions may take. That includes those which only offset undecided
   * withdrawals, whose debt the undo then brings back.
   */
  undoable(entry: EntryRow, spender: string): Quantity {
    const spendable = this.spendable(entry, spender)
    if (!this.conditions.isCertain()) return spendable
    const inserted = lesser(this.withheld.inserted(entry, spender), this.withoutUndecided(entry))
    return greater(inserted, spendable)
  }

  /** Returns how much of its duplicate deposits this replica may take back. As with an undo, the debt of undecided withdrawals then returns. */
  reversible(entry: EntryRow): Quantity {
    const spendable = this.spendable(entry, TAKING_BACK)
    if (!this.conditions.isCertain()) return spendable
    const duplicates = this.withheld.held(entry, 'duplicate')
    const intact = lesser(duplicates, addQuantities(this.covering(entry), duplicates))
    return greater(intact, spendable)
  }

  /** Returns how much this replica can confirm in all, and still undo every unsaved insertion and every held deposit. */
  private covering(entry: EntryRow): Quantity {
    const current = this.entries.current(entry)
    const withheld = addQuantities(this.withheld.inserted(current), this.withheld.allHeld(current))
    return subtractQuantities(this.withoutUndecided(current), withheld)
  }

  /** Returns the rights that this replica would hold, under all names of the item, if its undecided withdrawals were compensated. */
  private withoutUndecided(current: EntryRow): Quantity {
    let rights: Quantity = 0
    for (const each of [current, ...this.entries.former(current)])
      rights = addQuantities(rights, addQuantities(this.partition.own.rights(each), this.ownUndecided(each)))
    return rights
  }

  private ownUndecided(entry: EntryRow): Quantity {
    return this.index.hasUndecided(entry) ? (this.index.undecidedSums(entry).get(this.self) ?? 0) : 0
  }

  /** Returns the rights that must be borrowed. A negative result is a surplus. */
  missing(entry: EntryRow): Quantity {
    let missing = this.owed(entry)
    if (!this.index.hasUndecided(entry)) return missing
    for (const [maker] of this.undecided(entry)) {
      if (maker !== this.self) missing = addQuantities(missing, this.of(entry, maker))
    }
    return missing
  }

  /** Returns the part of the current replica's debt that is certain. A negative result is a surplus. */
  private owed(entry: EntryRow): Quantity {
    const missing: Quantity = -this.partition.own.rights(entry)
    if (missing <= 0 || this.conditions.knowsGrants()) return missing
    return lesser(missing, this.ownUndecided(entry))
  }

  /**
   * Sums `missing` over all names of the item. A surplus under a former name counts only once it has been moved. Unsaved
   * insertions do not count at all, because their saves may take long.
   */
  missingInAll(entry: EntryRow): Quantity {
    const formerNames = this.entries.former(entry)
    let missing = this.missing(entry)
    for (const former of formerNames) missing = addQuantities(missing, notNegative(this.missing(former)))
    const inserted = this.withheld.inserted(entry)
    if (inserted <= 0) return missing
    let undecided: Quantity = 0
    for (const each of [entry, ...formerNames])
      for (const [, sum] of this.undecided(each)) undecided = addQuantities(undecided, sum)
    return greater(missing, lesser(addQuantities(missing, inserted), undecided))
  }

  /**
   * Moves this server's rights from the item's former names to its current name. Withdrawals that are still open
   * under a former name are settled under that name, so the rights that they lack move the other way.
   */
  gather(entry: EntryRow): void {
    for (const former of this.entries.former(entry)) {
      const missing = this.missing(former)
      if (missing < 0) this.move(former, entry, -missing)
      else this.move(entry, former, lesser(missing, this.partition.own.rights(entry)))
    }
  }

  /** Moves rights in one batch, so that no server sees the items under both names or under neither. */
  private move(from: EntryRow, to: EntryRow, amount: Quantity): void {
    if (amount <= 0) return
    this.partition.own.batch([
      { entry: from, withdrawn: amount },
      { entry: to, deposited: amount },
    ])
  }

  /** Grants this replica's rights to former incarnations that are in debt, except those of unsaved insertions. */
  coverFormer(entry: EntryRow): void {
    const { own } = this.partition
    for (const [maker] of this.undecided(entry)) {
      if (maker === this.self || !own.canGrant(maker)) continue
      const amount = lesser(lesser(own.rights(entry), this.covering(entry)), this.of(entry, maker))
      if (amount > 0) own.grant(entry, maker, amount)
    }
  }

  /**
   * Returns the counter write that credits `amount` to the replica in debt, or undefined if it cannot be written.
   */
  repay(
    entry: EntryRow,
    maker: ReplicaId,
    amount: Quantity,
    by: 'compensated' | 'deposited',
  ): OwnWrite | undefined {
    const write = { entry, [by]: amount }
    if (maker === this.self) return write
    const lacking = lesser(amount, this.of(entry, maker))
    if (lacking <= 0) return write
    return this.partition.own.canGrant(maker) ? { ...write, granted: [maker, lacking] } : undefined
  }

  /** Returns the quantity that can be withdrawn, which excludes rights stranded on superseded replicas. */
  attainable(entry: EntryRow): Quantity {
    const { conditions, entries } = this
    return notNegative(attainable(entries.total(entry), entries.rightsOf(entry), conditions))
  }

  /** Returns the item's undecided withdrawals from all servers and under all of its names. */
  open(entry: EntryRow): ProvisionalWithdrawal[] {
    return [entry, ...this.entries.former(entry)].flatMap((each) => this.index.undecided(each))
  }

  /** Returns the amount by which the item is provably overdrawn (invariant W4). */
  overdraw(entry: EntryRow): Quantity {
    const { conditions, entries } = this
    const former = entries.former(entry)
    const open = [entry, ...former].flatMap((each) =>
      [...this.index.undecidedSums(each)].map(([replica, amount]) => ({ replica, amount })),
    )
    if (open.length === 0 || !conditions.knowsNames()) return 0
    if (former.length > 0 && !entries.areComparable) return 0
    return visibleOverdraw(entries.total(entry), entries.rightsOf(entry), open, conditions)
  }

  private get self(): ReplicaId {
    return this.partition.ownReplica.replica
  }
}
