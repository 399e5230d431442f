import { type ItemCompound, ItemNumber, type ItemNumberType, type ItemValue } from './item-value.js'

/** The types of NBT values, under the names that prismarine-nbt uses. */
export type NbtType = ItemNumberType | 'string' | 'byteArray' | 'intArray' | 'longArray' | 'list' | 'compound'

export function nbtTypeOf(value: ItemValue): NbtType {
  if (typeof value === 'string') return 'string'
  if (typeof value === 'boolean') return 'byte'
  if (typeof value === 'bigint') return 'int'
  if (typeof value === 'number') return Number.isInteger(value) ? 'int' : 'double'
  if (value instanceof ItemNumber) return value.type
  if (value instanceof Int8Array) return 'byteArray'
  if (value instanceof Int32Array) return 'intArray'
  if (value instanceof BigInt64Array) return 'longArray'
  return Array.isArray(value) ? 'list' : 'compound'
}

export function isCompound(value: ItemValue | undefined): value is ItemCompound {
  return value !== undefined && value !== null && nbtTypeOf(value) === 'compound'
}

/** Builds a compound without a prototype, in which `__proto__` is a name like any other. */
export function compoundOf(fields: Iterable<readonly [string, ItemValue]>): ItemCompound {
  const compound: Record<string, ItemValue> = Object.create(null)
  for (const [name, value] of fields) compound[name] = value
  return compound
}

export function mapCompound(
  compound: ItemCompound,
  change: (value: ItemValue, name: string) => ItemValue,
): ItemCompound {
  return compoundOf(Object.entries(compound).map(([name, value]) => [name, change(value, name)]))
}
