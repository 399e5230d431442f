import type { ReplicaId } from '../../../base/model/identity.js'
import type { ItemNames } from '../../../base/model/items/item-names.js'
import { CellKind } from '../../../state/model/cell.js'
import { addQuantities, subtractQuantities } from '../../../state/model/quantity.js'
import { notNegative, type Quantity } from '../../../state/model/rights.js'
import { type CellRow, type EntryRow, NO_CELL } from '../../../state/model/rows.js'
import type { CellWatcher } from '../../../state/partition/cell-watchers.js'
import type { Partition, ReplicaState } from '../../../state/partition/partition.js'
import { isStorage } from '../../../state/table/namespace.js'
import type { RowHolder } from '../../../state/table/row-holders.js'

/** What one delta of a replica deposited and withdrew of one item in one storage. */
export interface StorageChange {
  readonly writer: ReplicaId
  /** The sequence number of the write, or of the last one if there were several. */
  readonly number: number
  readonly storage: string
  readonly item: string
  /** The amount deposited, including items returned by compensation. */
  readonly deposited: Quantity
  readonly compensated: Quantity
  readonly withdrawn: Quantity
  /** The sum of all local cells after the change. It is negative while other servers' deposits are still missing. */
  readonly quantity: Quantity
}

type Amounts = Pick<StorageChange, 'deposited' | 'compensated' | 'withdrawn'>

const NOTHING: Amounts = { deposited: 0, compensated: 0, withdrawn: 0 }

/**
 * Derives deposits and withdrawals from a partition's cells while anyone subscribes to them. It sums an item's cells
 * before the first one changes and again once the delta is merged, so the reported changes always add up to the
 * change in quantity.
 *
 * A fold moves totals between cells that are both in the sums, and so reports nothing. Garbage collection lowers
 * both sums, and a rename moves items between two keys of one item; in these cases only the net difference is
 * reported. Local writes count once they are durable. A server that catches up on several writes to an entry sees
 * their sum.
 */
export class StorageChanges implements CellWatcher, RowHolder {
  /** Entries that the present delta has touched, with their sums before it. It is emptied when the delta has been merged. */
  private readonly before = new Map<EntryRow, Amounts>()
  private writer: ReplicaState | undefined
  /** The replicas that are being loaded without reports. Each is removed when its reports resume. */
  private readonly unreported = new Set<ReplicaState>()

  constructor(
    private readonly partition: Partition,
    private readonly names: ItemNames,
    private readonly report: (changes: readonly StorageChange[]) => void,
    /** Called when a long load begins to go unreported, and again when reports resume. */
    private readonly reportGap: () => void = () => undefined,
  ) {
    partition.watchers.add(this)
    partition.table.holders.add(this)
  }

  close(): void {
    this.partition.watchers.delete(this)
    this.partition.table.holders.delete(this)
    this.before.clear()
  }

  /** The cells of a dropped replica go in slices, so its changes may wait here for several turns. */
  forget(entry: EntryRow): void {
    if (this.before.has(entry)) this.settle()
  }

  arriving(entry: EntryRow, state: ReplicaState): void {
    this.touch(entry, state)
  }

  leaving(row: CellRow): void {
    const { stateAt, table } = this.partition
    this.touch(table.entryOf(row), stateAt(table.replicaOf(row)))
  }

  entered(): void {
    // The sums are compared when the delta is in.
  }

  missed(state: ReplicaState): void {
    if (this.unreported.size === 0) this.reportGap()
    this.unreported.add(state)
  }

  advanced(state: ReplicaState): void {
    this.settle()
    const isNearItsEnd = state.horizon - state.known < this.partition.tuning.dormancy.unreportedWrites
    if (isNearItsEnd && this.unreported.delete(state)) this.reportGap()
  }

  swept(): void {
    this.settle()
  }

  dropped(state: ReplicaState): void {
    if (this.unreported.delete(state)) this.reportGap()
    this.settle()
  }

  /** Reports what has changed. */
  settle(): void {
    const state = this.writer
    if (this.before.size === 0 || state === undefined) return
    const { table } = this.partition
    const found: StorageChange[] = []
    for (const [entry, before] of this.before) {
      const after = this.sumsOf(entry)
      const amounts = differenceOf(before, after)
      if (amounts === NOTHING) continue
      const row = table.findCell(entry, state.index)
      found.push({
        writer: state.replica,
        number: row === NO_CELL ? state.known : table.numberOf(row),
        storage: table.namespaceOf(entry).name,
        item: table.keyOf(entry),
        deposited: amounts.deposited,
        compensated: amounts.compensated,
        withdrawn: amounts.withdrawn,
        quantity: subtractQuantities(after.deposited, after.withdrawn),
      })
    }
    this.before.clear()
    const changes = this.names.isEmpty ? found : this.underPresentNames(found)
    changes.sort((left, right) => left.number - right.number)
    if (changes.length > 0) this.report(changes)
  }

  /** Combines the changes to an item's former and current keys into one change under the current key. */
  private underPresentNames(found: readonly StorageChange[]): StorageChange[] {
    const kinds = new Map<string, StorageChange[]>()
    for (const change of found) {
      const item = this.names.current(change.item)
      const key = `${change.storage}\n${item}`
      kinds.set(key, [...(kinds.get(key) ?? []), { ...change, item }])
    }
    return [...kinds.values()].flatMap((changes) => {
      const last = changes.at(-1)!
      const amounts = changes.length > 1 ? netOf(changes.reduce<Amounts>(plus, NOTHING)) : last
      return amounts === NOTHING ? [] : [{ ...last, ...amountsOf(amounts), quantity: this.quantityOf(last) }]
    })
  }

  private touch(entry: EntryRow, writer: ReplicaState): void {
    if (!isStorage(this.partition.table.namespaceOf(entry))) return
    if (this.writer !== writer) {
      this.settle()
      this.writer = writer
    }
    if (!this.before.has(entry)) this.before.set(entry, this.sumsOf(entry))
  }

  private quantityOf({ item, storage }: StorageChange): Quantity {
    const entries = this.partition.table.findNamespace(CellKind.counter, storage)?.entries
    let sum: Quantity = 0
    for (const key of [item, ...this.names.former(item)]) {
      const entry = entries?.get(key)
      if (entry === undefined) continue
      const { deposited, withdrawn } = this.sumsOf(entry)
      sum = addQuantities(sum, subtractQuantities(deposited, withdrawn))
    }
    return sum
  }

  private sumsOf(entry: EntryRow): Amounts {
    const { folds, table } = this.partition
    let { deposited, compensated, withdrawn } = NOTHING
    for (const row of table.cellsOf(entry)) {
      if (!folds.counts(row)) continue
      const value = folds.valueInFull(row)
      deposited = addQuantities(addQuantities(deposited, value.deposited), value.compensated)
      compensated = addQuantities(compensated, value.compensated)
      withdrawn = addQuantities(withdrawn, value.withdrawn)
    }
    return { deposited, compensated, withdrawn }
  }
}

function differenceOf(before: Amounts, after: Amounts): Amounts {
  const amounts = {
    deposited: subtractQuantities(after.deposited, before.deposited),
    compensated: subtractQuantities(after.compensated, before.compensated),
    withdrawn: subtractQuantities(after.withdrawn, before.withdrawn),
  }
  if (amounts.deposited === 0 && amounts.withdrawn === 0) return NOTHING
  const isPlain = amounts.deposited >= 0 && amounts.withdrawn >= 0 && amounts.compensated >= 0
  return isPlain ? amounts : netOf(amounts)
}

/** Cancels deposits against withdrawals and returns the remainder. */
function netOf({ deposited, withdrawn }: Amounts): Amounts {
  const gain = subtractQuantities(deposited, withdrawn)
  if (gain === 0) return NOTHING
  return { deposited: notNegative(gain), compensated: 0, withdrawn: notNegative(subtractQuantities(0, gain)) }
}

function amountsOf({ deposited, compensated, withdrawn }: Amounts): Amounts {
  return { deposited, compensated, withdrawn }
}

function plus(left: Amounts, right: Amounts): Amounts {
  return {
    deposited: addQuantities(left.deposited, right.deposited),
    compensated: addQuantities(left.compensated, right.compensated),
    withdrawn: addQuantities(left.withdrawn, right.withdrawn),
  }
}
