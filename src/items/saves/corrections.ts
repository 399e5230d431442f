import { isUndone, type ScopedOperation } from '../../durable/checkpoints/scoped-operation.js'
import { worldOfPartition } from '../../durable/commit/partitions.js'
import type { SaveCorrection } from './save-options.js'

/** A correction under the item key that the log has, without the item's text. */
export type NetChange = Omit<SaveCorrection, 'text'>

/**
 * Sums what remains of operations into one net change for each caller, storage and item. A compensated withdrawal and
 * the entry of its compensation cancel out. Additions come first, so that a later removal finds their items. The order
 * depends only on the log, which lets an owner send the list in pages even across a restart.
 */
export function netChanges(operations: readonly ScopedOperation[]): NetChange[] {
  const sums = new Map<string, { -readonly [Name in keyof NetChange]: NetChange[Name] }>()
  for (const operation of operations) {
    if (isUndone(operation)) continue
    const { by, changes, partition, undone } = operation
    for (const { deposited, item, storage, withdrawn } of changes) {
      const key = `${by ?? ''}\n${partition}\n${storage}\n${item}`
      const sum = sums.get(key) ?? { amount: 0n, item, by, storage, world: worldOfPartition(partition) }
      // Only a single deposit is ever undone in part, so `undone` is 0 for anything else.
      sum.amount += BigInt(withdrawn) - BigInt(deposited) + BigInt(undone)
      sums.set(key, sum)
    }
  }
  const all = [...sums.values()]
  return [...all.filter(({ amount }) => amount > 0n), ...all.filter(({ amount }) => amount < 0n)]
}
