import type { ReplicaId } from '../../../base/model/identity.js'
import { addQuantities, subtractQuantities } from '../../../state/model/quantity.js'
import { lesser, notNegative, type Quantity } from '../../../state/model/rights.js'
import type { EntryRow } from '../../../state/model/rows.js'
import type { OwnWrite } from '../../../state/partition/own-writes.js'
import type { Partition } from '../../../state/partition/partition.js'
import type { ProvisionalWithdrawal } from '../../../state/partition/provisional.js'
import type { ItemEntries } from './item-entries.js'
import { attainable, byId, visibleOverdraw } from './overdraw.js'
import type { ProvisionalIndex } from './provisional-index.js'
import type { SettlementConditions } from './settlement-conditions.js'

/**
 * What this server owes for an item, as its present replica and as its former incarnations. Nobody else could ever
 * settle the open withdrawals of those (invariant W6). It takes over a former debt by granting its own rights to the
 * former replica. That replica can write no more, so what is granted there is spent at once.
 */
export class Debts {
  constructor(
    private readonly partition: Partition,
    private readonly entries: ItemEntries,
    private readonly index: ProvisionalIndex,
    private readonly conditions: SettlementConditions,
  ) {}

  /** Rights that may be spent or given: none while own writes may be missing here (invariant W7). */
  spendable(entry: EntryRow): Quantity {
    const rights = this.partition.own.rights(entry)
    return this.conditions.isCertain() ? rights : lesser(rights, 0)
  }

  /** Own undecided withdrawals by who made them, those that may be settled now, lowest ids first. */
  undecided(entry: EntryRow): Map<ReplicaId, ProvisionalWithdrawal[]> {
    const byMaker = new Map<ReplicaId, ProvisionalWithdrawal[]>()
    for (const withdrawal of this.index.undecided(entry)) {
      if (!this.maySettle(withdrawal)) continue
      const made = byMaker.get(withdrawal.replica)
      if (made) made.push(withdrawal)
      else byMaker.set(withdrawal.replica, [withdrawal])
    }
    for (const made of byMaker.values()) made.sort(byId)
    return byMaker
  }

  maySettle(withdrawal: ProvisionalWithdrawal): boolean {
    if (withdrawal.replica === this.self) return true
    const { folds, writtenElsewhere } = this.partition
    if (writtenElsewhere.has(withdrawal.replica) || folds.isTakenElsewhere(withdrawal.replica)) return false
    return this.index.isOwn(withdrawal) && this.conditions.knowsFormer()
  }

  /** Rights that a replica of this server lacks, grants under way to it included. */
  of(entry: EntryRow, maker: ReplicaId): Quantity {
    const { own, table } = this.partition
    if (maker === this.self) return notNegative(-own.rights(entry))
    const held = this.partition.rightsOf(entry).get(maker) ?? 0
    const underWay = subtractQuantities(own.grantedTotal(entry, maker), table.ownGrantTo(entry, maker))
    return notNegative(-addQuantities(held, underWay))
  }

  /** Rights to be borrowed: negative is a surplus. */
  missing(entry: EntryRow): Quantity {
    let missing = this.owed(entry)
    if (!this.index.hasUndecided(entry)) return missing
    for (const maker of this.undecided(entry).keys()) {
      if (maker !== this.self) missing = addQuantities(missing, this.of(entry, maker))
    }
    return missing
  }

  /** What the own replica lacks, as far as that is certain; negative is a surplus. */
  private owed(entry: EntryRow): Quantity {
    const missing: Quantity = -this.partition.own.rights(entry)
    if (missing <= 0 || this.conditions.knowsGrants()) return missing
    let explained: Quantity = 0
    for (const { amount } of this.undecided(entry).get(this.self) ?? [])
      explained = addQuantities(explained, amount)
    return lesser(missing, explained)
  }

  /** The same under all names of the item: a surplus under one of the former names counts once it has been moved. */
  missingInAll(entry: EntryRow): Quantity {
    let missing = this.missing(entry)
    for (const former of this.entries.former(entry))
      missing = addQuantities(missing, notNegative(this.missing(former)))
    return missing
  }

  /**
   * Own rights to the item under its former names go to the present one. Withdrawals that are still open under a former
   * name are settled there, so what is owed for them comes from the present one.
   */
  gather(entry: EntryRow): void {
    for (const former of this.entries.former(entry)) {
      const missing = this.missing(former)
      if (missing < 0) this.move(former, entry, -missing)
      else this.move(entry, former, lesser(missing, this.partition.own.rights(entry)))
    }
  }

  /** One batch: nobody ever sees the items twice, or not at all. */
  private move(from: EntryRow, to: EntryRow, amount: Quantity): void {
    if (amount <= 0) return
    this.partition.own.batch([
      { entry: from, withdrawn: amount },
      { entry: to, deposited: amount },
    ])
  }

  /** Hands rights that are here to former replicas that lack them. */
  coverFormer(entry: EntryRow): void {
    const { own } = this.partition
    for (const maker of this.undecided(entry).keys()) {
      if (maker === this.self || !own.canGrant(maker)) continue
      const amount = lesser(own.rights(entry), this.of(entry, maker))
      if (amount > 0) own.grant(entry, maker, amount)
    }
  }

  /** The change of the counter that gives `amount` back to the one who lacks it; undefined: it cannot be written. */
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

  /** How much of the item can be had: rights that nobody can give any more are not among it. */
  attainable(entry: EntryRow): Quantity {
    const { conditions, entries } = this
    return notNegative(attainable(entries.total(entry), entries.rightsOf(entry), conditions))
  }

  /** Undecided withdrawals of the item by anyone, under all its names. */
  open(entry: EntryRow): ProvisionalWithdrawal[] {
    return [entry, ...this.entries.former(entry)].flatMap((each) => this.index.undecided(each))
  }

  /** How much more was taken than can be had, as far as that is certain (invariant W4). */
  overdraw(entry: EntryRow): Quantity {
    const { conditions, entries } = this
    const open = this.open(entry)
    if (open.length === 0 || !conditions.knowsNames()) return 0
    if (entries.former(entry).length > 0 && !entries.areComparable) return 0
    return visibleOverdraw(entries.total(entry), entries.rightsOf(entry), open, conditions)
  }

  private get self(): ReplicaId {
    return this.partition.ownReplica.replica
  }
}
