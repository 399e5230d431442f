import type {
  InsertionsView,
  ItemInsertions,
  Urgency,
} from '../../../durable/checkpoints/core/insertions-view.js'
import { addQuantities, subtractQuantities } from '../../../state/model/quantity.js'
import { lesser, notNegative, type Quantity } from '../../../state/model/rights.js'
import type { EntryRow } from '../../../state/model/rows.js'
import type { Partition } from '../../../state/partition/partition.js'
import { HeldDeposits, type HoldReason, TAKING_BACK } from './held-deposits.js'
import type { ItemEntries } from './item-entries.js'

/** Rights that a server withholds until the saves of its sessions are stored, or its deposits under operation ids are checked. */
export interface Unsaved {
  readonly amount: Quantity
  /** The part whose saves are known to fail. */
  readonly failing: Quantity
}

export const NOTHING_UNSAVED: Unsaved = { amount: 0, failing: 0 }
const NO_INSERTIONS: readonly ItemInsertions[] = []

/**
 * Applies the unsaved insertions of this server's sessions, and its held deposits, to the rights in one partition. A `spender` is the key of
 * the scope that wants to withdraw.
 */
export class WithheldRights {
  readonly deposits = new HeldDeposits()

  constructor(
    private readonly partition: Partition,
    private readonly entries: ItemEntries,
    private readonly insertions: InsertionsView | undefined,
  ) {}

  /**
   * How many of this server's rights the spender must leave alone. After a provisional withdrawal the unsaved insertions can exceed the rights. A
   * spender's own unsaved insertion then comes first, or two undos would keep the remaining items from each other.
   */
  from(entry: EntryRow, spender?: string): Quantity {
    const found = this.insertionsOf(entry)
    if (found.length === 0 && this.deposits.isEmpty) return 0
    let all = spender === TAKING_BACK ? this.held(entry, 'unchecked') : this.allHeld(entry)
    let own: Quantity = 0
    for (const { byScope, sum } of found) {
      all = addQuantities(all, sum)
      if (spender !== undefined) own = addQuantities(own, byScope.get(spender) ?? 0)
    }
    return notNegative(subtractQuantities(lesser(all, this.partition.own.rights(entry)), own))
  }

  /** The unsaved insertions of one scope, or of all. Open provisional withdrawals can make them exceed the rights. */
  inserted(entry: EntryRow, scope?: string): Quantity {
    let amount: Quantity = 0
    for (const { byScope, sum } of this.insertionsOf(entry))
      amount = addQuantities(amount, scope === undefined ? sum : (byScope.get(scope) ?? 0))
    return amount
  }

  unsaved(entry: EntryRow, spender?: string): Unsaved {
    const amount = this.from(entry, spender)
    if (amount <= 0) return NOTHING_UNSAVED
    let failing: Quantity = 0
    for (const { byScope } of this.insertionsOf(entry))
      for (const [scope, insertion] of byScope)
        if (scope !== spender && this.insertions?.saves?.isFailing(scope))
          failing = addQuantities(failing, insertion)
    return { amount, failing: lesser(failing, amount) }
  }

  /** Asks for the checks and the saves that would free `lacking` rights, oldest first. */
  hasten(entry: EntryRow, lacking: Quantity, isUrgent: boolean, spender?: string): void {
    if (lacking > 0 && this.held(entry, 'unchecked') > 0) this.deposits.onWanted()
    this.askSaves(entry, lacking, isUrgent ? 'awaited' : 'polled', spender)
  }

  private askSaves(entry: EntryRow, lacking: Quantity, urgency: Urgency, spender?: string): void {
    const saves = this.insertions?.saves
    if (!saves) return
    let left = lacking
    for (const insertions of this.insertionsOf(entry)) {
      insertions.isWanted = true
      for (const [scope, insertion] of insertions.byScope) {
        if (left <= 0) break
        if (scope !== spender && saves.hasten(scope, urgency)) left = subtractQuantities(left, insertion)
      }
    }
  }

  /** A machine has found the storage full. If most of the item is unsaved, only its saves let anybody make room. */
  relieve(entry: EntryRow): void {
    const withheld = this.from(entry)
    if (addQuantities(withheld, withheld) > this.entries.total(entry))
      this.askSaves(entry, withheld, 'blocking')
  }

  /** The amount of the deposits that are held, for either reason. */
  allHeld(entry: EntryRow): Quantity {
    return addQuantities(this.held(entry, 'unchecked'), this.held(entry, 'duplicate'))
  }

  held(entry: EntryRow, reason: HoldReason): Quantity {
    const { deposits, entries } = this
    if (deposits.isEmpty) return 0
    const { table } = this.partition
    const storage = table.namespaceOf(entry).name
    if (!deposits.concern(storage)) return 0
    let amount: Quantity = 0
    for (const each of [entry, ...entries.former(entry)])
      amount = addQuantities(amount, deposits.of({ storage, item: table.keyOf(each) })?.[reason] ?? 0)
    return amount
  }

  /** There are several only while the storage also has the item in the notation of an earlier version, or a rename is in doubt. */
  private insertionsOf(entry: EntryRow): readonly ItemInsertions[] {
    const { entries, insertions } = this
    if (!insertions) return NO_INSERTIONS
    const { name: partition, table } = this.partition
    const storage = table.namespaceOf(entry).name
    if (!insertions.concern(storage)) return NO_INSERTIONS
    const found: ItemInsertions[] = []
    const keys = [entry, ...entries.former(entry)].map((each) => table.keyOf(each))
    // A crash in the middle of a rename may have left the rights under one name, and their unsaved insertion under the other.
    for (const item of [...keys, ...entries.keysInDoubt(keys[0]!)]) {
      const ofItem = insertions.of({ partition, storage, item })
      if (ofItem && !found.includes(ofItem)) found.push(ofItem)
    }
    return found
  }
}
