/** Counts what boxes hold. An item is counted by its id, so items that are packed into its data would otherwise escape the count. */

import { SiloMeshError } from '../../base/model/errors.js'
import { shortName } from '../../base/model/items/component-names.js'
import {
  COUNTS_STACK,
  type InnerStack,
  NAMES_STACK,
  stacksWithin,
} from '../../base/model/items/item-contents.js'
import type { PreparedItem } from '../../base/model/items/item-key.js'
import { printCompound } from '../../base/model/items/item-printer.js'
import type { ItemCounter } from './item-counter.js'
import { ItemSums } from './item-sums.js'

const PLACES_STACK = /^slot$/i

/** Adds the contents of all boxes among these items, at any depth. Components that `notItems` names only picture items, as a filter does. */
export function withContents(sums: ItemSums, counter: ItemCounter, notItems: readonly string[]): ItemSums {
  const all = new ItemSums(sums)
  const unpack = ({ components }: PreparedItem, amount: bigint) => {
    const holding = Object.entries(components).filter(([name]) => !notItems.includes(shortName(name)))
    for (const stack of stacksWithin(Object.fromEntries(holding))) {
      const item = itemOf(stack, counter)
      if (!item) continue
      all.add([[item.text, amount * stack.count]])
      unpack(item, amount * stack.count)
    }
  }
  for (const [text, amount] of sums) unpack(counter.prepare(text), amount)
  return all
}

/** Undefined for what only looks like a stack. */
function itemOf({ data, name }: InnerStack, counter: ItemCounter): PreparedItem | undefined {
  // A stack may keep the item's data beside its id. In a field of its own, an id or a count is data too.
  const isBeside = Object.entries(data).some(([field, value]) => NAMES_STACK.test(field) && value === name)
  const own = Object.entries(data).filter(
    ([field]) =>
      !isBeside || ![NAMES_STACK, COUNTS_STACK, PLACES_STACK].some((pattern) => pattern.test(field)),
  )
  try {
    const named = counter.prepare(name)
    if (own.length === 0) return named
    return counter.prepare(named.id + printCompound({ ...Object.fromEntries(own), ...named.components }))
  } catch (error) {
    if (error instanceof SiloMeshError) return undefined
    throw error
  }
}
