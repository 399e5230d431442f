import { shortName } from '../../../base/model/items/component-names.js'
import type { PreparedItem } from '../../../base/model/items/item-key.js'
import { printCompound } from '../../../base/model/items/item-printer.js'
import type { ItemValue } from '../../../base/model/items/item-value.js'
import { isCompound } from '../../../base/model/items/nbt-type.js'

/** The names under which Minecraft keeps the items within an item, as components and as tags, and those that other games tend to use. */
const HOLDS_ITEMS = /^(container|bundle_contents|charged_?projectiles|items|contents|inventory)$/i
const COUNTS_STACK = /^(count|amount|quantity)$/i

/**
 * The held items that are the owed one in another state: they have its id, and the same value of the identifying component.
 * One that holds other items is left out, because those would be destroyed with it.
 */
export function otherStatesOf(
  owed: PreparedItem,
  held: readonly PreparedItem[],
  component: string,
  renamed: (item: PreparedItem) => PreparedItem,
): PreparedItem[] {
  const identity = identityOf(owed, component)
  if (identity === undefined) return []
  return held.filter(
    (item) =>
      renamed(item).id === owed.id &&
      identityOf(item, component) === identity &&
      !holdsItems(item.components),
  )
}

function identityOf(item: PreparedItem, component: string): string | undefined {
  const value = item.components[shortName(component)]
  return value === undefined ? undefined : printCompound({ value })
}

/** Item data has no type for a stack, so this guesses. A false alarm only leaves a debt open. */
function holdsItems(value: ItemValue): boolean {
  if (Array.isArray(value)) return value.some((each) => isStack(each) || holdsItems(each))
  if (!isCompound(value)) return false
  return Object.entries(value).some(
    ([name, each]) =>
      (HOLDS_ITEMS.test(name.replace(/^.*:/, '')) && isFilled(each)) || isStack(each) || holdsItems(each),
  )
}

function isStack(value: ItemValue): boolean {
  if (!isCompound(value)) return false
  const names = Object.keys(value)
  return names.includes('item') || (names.includes('id') && names.some((name) => COUNTS_STACK.test(name)))
}

/** A game may also keep the contents as a string or as bytes. */
function isFilled(value: ItemValue): boolean {
  if (isCompound(value)) return Object.keys(value).length > 0
  return (
    (typeof value === 'string' || typeof value === 'object') &&
    ((value as { length?: number }).length ?? 0) > 0
  )
}
