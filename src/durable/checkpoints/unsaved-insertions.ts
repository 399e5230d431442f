import type { ItemNames } from '../../base/model/items/item-names.js'
import { addQuantities, subtractQuantities } from '../../state/model/quantity.js'
import { notNegative, type Quantity } from '../../state/model/rights.js'
import type {
  InsertionPlace,
  InsertionSaves,
  InsertionsView,
  ItemInsertions,
} from './core/insertions-view.js'
import { isUndone, type ScopedOperation } from './scoped-operation.js'

/** The undo log, from which the unsaved insertions are derived. */
interface InsertionSource {
  unreconciled(): readonly string[]
  manual(): readonly string[]
  unsavedMoves(scope: string): readonly ScopedOperation[]
}

/**
 * The rights that the undos of sessions may need, and that nobody else may therefore spend or borrow (invariant U15). The amount of
 * an item rises with a session's unsaved insertions and falls with its takes, but never below zero. That is the largest net
 * insertion since any moment, and so the most that an undo can need, whichever save turns out to be the stored one.
 */
export class UnsavedInsertions implements InsertionsView {
  saves: InsertionSaves | undefined
  /** Is told when an unsaved insertion that somebody has wanted may have shrunk. */
  onFreed: (place: InsertionPlace) => void = () => undefined
  /** By storage, and then by partition and item. The changes in the undo log bound them, and each is removed with its last unsaved insertion. */
  private readonly byStorage = new Map<string, Map<string, ItemInsertions>>()
  /** The items of each scope, which is removed with its last unsaved insertion. */
  private readonly byScope = new Map<string, Set<ItemInsertions>>()
  private namesRevision: number | undefined

  constructor(
    private readonly log: InsertionSource,
    private readonly names: ItemNames,
  ) {
    this.followNames()
  }

  has(scope: string): boolean {
    return this.byScope.has(scope)
  }

  concern(storage: string): boolean {
    return this.byStorage.has(storage)
  }

  of({ item, partition, storage }: InsertionPlace): ItemInsertions | undefined {
    this.followNames()
    return this.byStorage.get(storage)?.get(keyOf(partition, this.names.confirmed.current(item)))
  }

  /** The log has got a further move of the scope. */
  moved(scope: string, operation: ScopedOperation): void {
    if (!this.followNames()) this.count(scope, operation)
  }

  /**
   * The log has recorded that `amount` more of the operation is undone. What the undo of a take returns joins the unsaved insertion until the
   * next recount, because the undo of an earlier insertion may need it.
   */
  undone(scope: string, { changes, partition }: ScopedOperation, amount: Quantity): void {
    if (this.followNames()) return
    for (const { deposited, item, storage, withdrawn } of changes) {
      // Only a single deposit is ever undone in parts.
      const removed = changes.length === 1 && deposited > 0 ? amount : deposited
      this.change(scope, { partition, storage, item }, subtractQuantities(withdrawn, removed))
    }
  }

  /** The marks of the scope have changed. */
  recount(scope: string): void {
    const before = [...(this.byScope.get(scope) ?? [])]
    for (const insertions of before) this.set(scope, insertions, 0)
    for (const operation of this.log.unsavedMoves(scope)) this.count(scope, operation)
    for (const insertions of before) if (insertions.isWanted) this.onFreed(insertions)
  }

  /** A take under an item's new name must lower what was inserted under its old one. Returns whether everything was counted anew. */
  private followNames(): boolean {
    if (this.namesRevision === this.names.revision) return false
    this.namesRevision = this.names.revision
    for (const scope of [...this.log.unreconciled(), ...this.log.manual()]) this.recount(scope)
    return true
  }

  private count(scope: string, operation: ScopedOperation): void {
    if (operation.isCompensation || isUndone(operation)) return
    const { changes, partition, undone } = operation
    for (const { deposited, item, storage, withdrawn } of changes)
      this.change(
        scope,
        { partition, storage, item },
        subtractQuantities(deposited, addQuantities(withdrawn, undone)),
      )
  }

  private change(scope: string, place: InsertionPlace, by: Quantity): void {
    if (by <= 0 && !this.has(scope)) return
    const { partition, storage } = place
    const item = this.names.confirmed.current(place.item)
    const key = keyOf(partition, item)
    const items = this.byStorage.get(storage) ?? new Map<string, ItemInsertions>()
    const insertions = items.get(key) ?? {
      partition,
      storage,
      item,
      sum: 0,
      byScope: new Map(),
      isWanted: false,
    }
    this.byStorage.set(storage, items.set(key, insertions))
    this.set(scope, insertions, notNegative(addQuantities(insertions.byScope.get(scope) ?? 0, by)))
  }

  private set(scope: string, insertions: ItemInsertions, insertion: Quantity): void {
    const ofScope = this.byScope.get(scope) ?? new Set()
    insertions.sum = addQuantities(
      subtractQuantities(insertions.sum, insertions.byScope.get(scope) ?? 0),
      insertion,
    )
    if (insertion > 0) {
      insertions.byScope.set(scope, insertion)
      this.byScope.set(scope, ofScope.add(insertions))
      return
    }
    insertions.byScope.delete(scope)
    ofScope.delete(insertions)
    if (ofScope.size === 0) this.byScope.delete(scope)
    if (insertions.byScope.size > 0) return
    const items = this.byStorage.get(insertions.storage)!
    items.delete(keyOf(insertions.partition, insertions.item))
    if (items.size === 0) this.byStorage.delete(insertions.storage)
  }
}

function keyOf(partition: string, item: string): string {
  return `${partition}\n${item}`
}
