import { shortName } from '../../base/model/items/component-names.js'
import { COUNTS_STACK, isNameOfContents, NAMES_STACK } from '../../base/model/items/item-contents.js'
import type { PreparedItem } from '../../base/model/items/item-key.js'
import { printCompound } from '../../base/model/items/item-printer.js'
import type { ItemValue } from '../../base/model/items/item-value.js'
import { isCompound } from '../../base/model/items/nbt-type.js'

/**
 * Finds the items in an inventory that are the `owed` item with changed data, such as a worn tool. They have its id and
 * the same value of the identifying `component`. An item that contains other items is left out, because taking it would
 * destroy those.
 */
export function otherStatesOf(
  owed: PreparedItem,
  held: readonly PreparedItem[],
  component: string,
  renamed: (item: PreparedItem) => PreparedItem,
): PreparedItem[] {
  const identity = identityOf(owed.components, component)
  if (identity === undefined) return []
  return held.filter(
    (item) =>
      renamed(item).id === owed.id &&
      identityOf(item.components, component) === identity &&
      !holdsItems(item.components, owed.components),
  )
}

export function identityOf(data: PreparedItem['components'], component: string): string | undefined {
  const value = data[shortName(component)]
  return value === undefined ? undefined : printCompound({ value })
}

export function holdsItems(held: PreparedItem['components'], owed: PreparedItem['components']): boolean {
  return (
    Object.entries(held).some(([name, value]) => namesContents(name, value)) || hasOtherStacks(held, owed)
  )
}

/**
 * Guesses whether item data contains stacks, for which it has no type. A false positive only leaves a debt open. Data
 * that the owed item also has is skipped, since much ordinary data looks like a stack, and so are Minecraft's attribute
 * modifiers.
 */
function hasOtherStacks(value: ItemValue, owed: ItemValue | undefined): boolean {
  if (Array.isArray(value))
    return value.some((each) => hasField(each, COUNTS_STACK) || hasOtherStacks(each, undefined))
  if (!isCompound(value)) return false
  if (hasField(value, NAMES_STACK) && hasField(value, COUNTS_STACK)) return true
  return Object.entries(value).some(([name, each]) => {
    const before = owed !== undefined && isCompound(owed) ? owed[name] : undefined
    if (before !== undefined && printCompound({ each }) === printCompound({ each: before })) return false
    if (name.endsWith('attribute_modifiers')) return false
    return name === 'item' || namesContents(name, each) || hasOtherStacks(each, before)
  })
}

function namesContents(name: string, value: ItemValue): boolean {
  return isNameOfContents(name) && isFilled(value)
}

function hasField(value: ItemValue, pattern: RegExp): boolean {
  return isCompound(value) && Object.keys(value).some((name) => pattern.test(name))
}

/** A game may also keep the contents as a string or as bytes. */
function isFilled(value: ItemValue): boolean {
  if (Array.isArray(value)) return value.some((slot) => !isCompound(slot) || isFilled(slot))
  if (isCompound(value)) return Object.keys(value).length > 0
  return (
    (typeof value === 'string' || typeof value === 'object') &&
    ((value as { length?: number }).length ?? 0) > 0
  )
}
