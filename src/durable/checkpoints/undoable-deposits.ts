import { addQuantities, subtractQuantities } from '../../state/model/quantity.js'
import type { Quantity } from '../../state/model/rights.js'
import { isUndone, type ScopedOperation } from './scoped-operation.js'

/**
 * Sums the deposits in the undo log by item. Each sum is an upper bound on the rights that undos can need: withdrawals
 * are not subtracted, because an undo may end at any mark, and an operation counts once for each of its scopes.
 */
export class UndoableDeposits {
  /** The changes in the undo log bound these sums. One is removed with the last scope that adds to it. */
  private readonly sums = new Map<string, Quantity>()
  /** What each scope of the undo log adds to `sums`, until `replace` removes it. */
  private readonly byScope = new Map<string, Map<string, Quantity>>()

  of(partition: string, storage: string, item: string): Quantity {
    return this.sums.size === 0 ? 0 : (this.sums.get(keyOf(partition, storage, item)) ?? 0)
  }

  add(scope: string, operation: ScopedOperation): void {
    if (operation.isCompensation || isUndone(operation)) return
    for (const { deposited, item, storage } of operation.changes) {
      if (deposited <= 0) continue
      const key = keyOf(operation.partition, storage, item)
      const ofScope = this.byScope.get(scope) ?? new Map<string, Quantity>()
      this.byScope.set(scope, ofScope)
      for (const sums of [this.sums, ofScope]) sums.set(key, addQuantities(sums.get(key) ?? 0, deposited))
    }
  }

  /** Counts these operations in place of all that the scope had. */
  replace(scope: string, operations: Iterable<{ readonly operation: ScopedOperation }>): void {
    for (const [key, amount] of this.byScope.get(scope) ?? []) {
      const rest = subtractQuantities(this.sums.get(key)!, amount)
      if (rest > 0) this.sums.set(key, rest)
      else this.sums.delete(key)
    }
    this.byScope.delete(scope)
    for (const { operation } of operations) this.add(scope, operation)
  }
}

function keyOf(partition: string, storage: string, item: string): string {
  return `${partition}\n${storage}\n${item}`
}
