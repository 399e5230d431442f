import type { CounterValue, PassedItems, PassName } from './cell.js'
import { addQuantities, subtractQuantities } from './quantity.js'
import type { Quantity } from './rights.js'

/**
 * One server has put items in, and another one has taken them out. Then two cells are left: one with +10, the other with
 * −10. Neither can go alone. So the items move from one cell to the other, until both are zero (docs/internals/garbage-collection.md).
 *
 * The *giver* is the replica that has granted the rights. In one write it removes items and grant from its totals, and
 * lists them as *passed*. They still count, and the receiver still has the rights. When every known server holds that
 * write, the receiver adds the items to its own totals, and lists them as *taken*. From then on they count there.
 */
export function isSamePass(left: PassName, right: PassName): boolean {
  return left.number === right.number && left.giver === right.giver
}

/** The value as if the items that meet the condition had not been passed, but only granted. */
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

/** Totals with so many items more, without ever exceeding what they need: 0 items are 0 put in and 0 taken out. */
export function plusItems({ deposited, withdrawn }: Totals, amount: Quantity): Totals {
  if (withdrawn >= amount) return { deposited, withdrawn: subtractQuantities(withdrawn, amount) }
  return { deposited: addQuantities(deposited, amount), withdrawn }
}

export function minusItems({ deposited, withdrawn }: Totals, amount: Quantity): Totals {
  if (deposited >= amount) return { deposited: subtractQuantities(deposited, amount), withdrawn }
  return { deposited, withdrawn: addQuantities(withdrawn, amount) }
}

type Totals = Pick<CounterValue, 'deposited' | 'withdrawn'>
