/**
 * A list in binary NBT has one element type. The game stores a list of mixed types as a list of compounds, in which
 * every other value is wrapped under an empty name: `[{a:1},"x"]` becomes `[{a:1},{"":"x"}]`. Keys use the unwrapped form.
 */

import type { ItemCompound, ItemValue } from './item-value.js'
import { compoundOf, isCompound, mapCompound, nbtTypeOf } from './nbt-type.js'

/** Returns the elements as binary NBT holds them, which is unchanged unless their types differ. */
export function wrapped(list: readonly ItemValue[]): readonly ItemValue[] {
  return isMixed(list) ? list.map((each) => (isCompound(each) ? each : compoundOf([['', each]]))) : list
}

/**
 * The inverse of `wrapped`. A list such as `[{"":1},{"":2}]` is left alone: `wrapped` never produces it, and unwrapping
 * it would turn a plugin's list of compounds into a list of integers.
 */
function unwrapped(list: readonly ItemValue[]): readonly ItemValue[] {
  const bare = list.map((each) => contentOfWrapper(each) ?? each)
  return isMixed(bare) || isMixed(list) ? bare : list
}

export function withWrappedLists(data: ItemCompound): ItemCompound {
  return mapCompound(data, (value) => mapLists(value, wrapped))
}

export function withUnwrappedLists(data: ItemCompound): ItemCompound {
  return mapCompound(data, (value) => mapLists(value, unwrapped))
}

function mapLists(value: ItemValue, change: typeof wrapped): ItemValue {
  if (Array.isArray(value)) return change(value.map((each) => mapLists(each, change)))
  return isCompound(value) ? mapCompound(value, (each) => mapLists(each, change)) : value
}

function contentOfWrapper(value: ItemValue): ItemValue | undefined {
  if (!isCompound(value) || Object.keys(value).length !== 1) return undefined
  return isCompound(value['']) ? undefined : value['']
}

function isMixed(list: readonly ItemValue[]): boolean {
  return list.some((each) => nbtTypeOf(each) !== nbtTypeOf(list[0]!))
}
