import {
  isUndone,
  type ScopedChange,
  type ScopedOperation,
} from '../../durable/checkpoints/scoped-operation.js'
import { worldOfPartition } from '../../durable/commit/partitions.js'
import type { SaveCorrection } from '../core/save-correction.js'

/** A correction under the item key that the log has, without the item's text. */
export type NetChange = Omit<SaveCorrection, 'text'>

/**
 * Sums what remains of operations into one net change for each caller, storage and item. A compensated withdrawal and
 * the entry of its compensation cancel out. Additions come first, so that a later removal finds their items. The order
 * depends only on the log, which lets an owner send the list in pages even across a restart.
 */
export function netChanges(operations: readonly ScopedOperation[]): NetChange[] {
  return sumChanges(
    operations.filter((operation) => !isUndone(operation)),
    // Only a single deposit is ever undone in part, so `undone` is 0 for anything else.
    ({ deposited, withdrawn }, { undone }) => BigInt(withdrawn) - BigInt(deposited) + BigInt(undone),
  )
}

/** Sums what has been undone of operations, as the player sees it: an undone insertion is an addition. */
export function undoneChanges(operations: readonly ScopedOperation[]): NetChange[] {
  return sumChanges(operations, ({ deposited, withdrawn }, operation) =>
    isUndone(operation) ? BigInt(deposited) - BigInt(withdrawn) : BigInt(operation.undone),
  )
}

function sumChanges(
  operations: readonly ScopedOperation[],
  amountOf: (change: ScopedChange, operation: ScopedOperation) => bigint,
): NetChange[] {
  const sums = new Map<string, { -readonly [Name in keyof NetChange]: NetChange[Name] }>()
  for (const operation of operations) {
    const { by, changes, partition } = operation
    for (const change of changes) {
      const { item, storage } = change
      const key = `${by ?? ''}\n${partition}\n${storage}\n${item}`
      const sum = sums.get(key) ?? { amount: 0n, item, by, storage, world: worldOfPartition(partition) }
      sum.amount += amountOf(change, operation)
      sums.set(key, sum)
    }
  }
  const all = [...sums.values()]
  return [...all.filter(({ amount }) => amount > 0n), ...all.filter(({ amount }) => amount < 0n)]
}
