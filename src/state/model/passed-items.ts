/**
 * When one server deposits ten items and another withdraws them, two cells remain, holding +10 and −10. Neither can
 * be removed alone, so the items are first moved from one cell to the other until both are zero
 * (docs/internals/garbage-collection.md).
 *
 * The *giver* is the replica that granted the rights. In one write it removes the items and the grant from its
 * totals and lists them as *passed*. They still count, and the receiver still holds the rights. Once every known
 * server holds that write, the receiver adds the items to its own totals and lists them as *taken*, and from then on
 * they count there.
 */

import type { CounterValue, PassedItems, PassName } from './cell.js'
import { addQuantities, subtractQuantities } from './quantity.js'
import type { Quantity } from './rights.js'

export function isSamePass(left: PassName, right: PassName): boolean {
  return left.number === right.number && left.giver === right.giver
}

/** Returns the value with the selected passes converted back to deposits and grants. */
export function withPassed(value: CounterValue, isMeant: (items: PassedItems) => boolean): CounterValue {
  let { deposited } = value
  const granted = [...value.granted]
  for (const items of value.passed ?? []) {
    if (!isMeant(items)) continue
    deposited = addQuantities(deposited, items.amount)
    granted.push([items.receiver, items.amount])
  }
  return { ...value, deposited, granted }
}

/**
 * Adds items to the totals, by reducing `withdrawn` where possible, so that an empty cell ends with both totals at
 * 0.
 */
export function plusItems({ deposited, withdrawn }: Totals, amount: Quantity): Totals {
  if (withdrawn >= amount) return { deposited, withdrawn: subtractQuantities(withdrawn, amount) }
  return { deposited: addQuantities(deposited, amount), withdrawn }
}

export function minusItems({ deposited, withdrawn }: Totals, amount: Quantity): Totals {
  if (deposited >= amount) return { deposited: subtractQuantities(deposited, amount), withdrawn }
  return { deposited, withdrawn: addQuantities(withdrawn, amount) }
}

type Totals = Pick<CounterValue, 'deposited' | 'withdrawn'>
