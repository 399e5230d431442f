import { InvalidArgumentError } from '../errors.js'
import { DEFAULT_NAMESPACE } from './item-id.js'
import type { ItemKey } from './item-key.js'
import { MAX_ITEM_DEPTH } from './item-scanner.js'
import { type ItemCompound, ItemNumber, type ItemValue } from './item-value.js'
import { partsOfStack } from './saved-stack.js'

/** A value with its type, as prismarine-nbt reads it: `{ type: 'int', value: 5 }`. */
export interface NbtTag {
  /** The type under its name in prismarine-nbt, such as `compound` or `byteArray`. */
  readonly type: string
  /** The payload: a JavaScript value, or the nested tags. */
  readonly value: unknown
}

/**
 * Reads a saved stack in the form of prismarine-nbt: `{ id, Count, tag }` or `{ id, count, components }`. The count
 * and slot are ignored. A long may be a pair of 32-bit halves or a bigint.
 * @throws InvalidArgumentError
 */
export function itemFromNbt(tag: NbtTag, namespace = DEFAULT_NAMESPACE): Required<ItemKey> {
  if (tag?.type !== 'compound') throw new InvalidArgumentError('item from NBT: a compound expected')
  return partsOfStack(valueOfTag(tag.type, tag.value, 0) as ItemCompound, namespace)
}

const NUMBERS = new Set(['byte', 'short', 'int', 'float', 'double'] as const)

function valueOfTag(type: string, value: unknown, depth: number): ItemValue {
  if (depth > MAX_ITEM_DEPTH && (type === 'list' || type === 'compound'))
    throw new InvalidArgumentError(`item from NBT: nested deeper than ${MAX_ITEM_DEPTH}`)
  if (NUMBERS.has(type as 'byte')) return new ItemNumber(type as 'byte', value as number)
  switch (type) {
    case 'string':
      if (typeof value === 'string') return value
      break
    case 'long':
      return new ItemNumber('long', longOf(value))
    case 'byteArray':
      return Int8Array.from(elements(value), (each) => Number(new ItemNumber('byte', each as number).value))
    case 'intArray':
      return Int32Array.from(elements(value), (each) => Number(new ItemNumber('int', each as number).value))
    case 'longArray':
      return BigInt64Array.from(elements(value), longOf)
    case 'list':
      return listOf(value as NbtTag, depth)
    case 'compound':
      return compoundOf(value, depth)
  }
  throw new InvalidArgumentError(`item from NBT: no value of type ${String(type)}`)
}

function listOf(list: NbtTag, depth: number): ItemValue {
  if (typeof list !== 'object' || list === null)
    throw new InvalidArgumentError('item from NBT: a list expected')
  return elements(list.value).map((value) => valueOfTag(list.type, value, depth + 1))
}

function compoundOf(value: unknown, depth: number): ItemCompound {
  if (typeof value !== 'object' || value === null) {
    throw new InvalidArgumentError('item from NBT: the fields of a compound expected')
  }
  const compound: Record<string, ItemValue> = Object.create(null)
  for (const [name, tag] of Object.entries(value as Record<string, NbtTag>)) {
    if (typeof tag !== 'object' || tag === null) {
      throw new InvalidArgumentError(`item from NBT: ${name} has no type; itemFromJson takes plain values`)
    }
    compound[name] = valueOfTag(tag.type, tag.value, depth + 1)
  }
  return compound
}

function elements(value: unknown): unknown[] {
  if (Array.isArray(value)) return value
  if (ArrayBuffer.isView(value) && !(value instanceof DataView)) return Array.from(value as Int8Array)
  throw new InvalidArgumentError('item from NBT: the elements of a list expected')
}

/** Reads a long from a bigint, a safe integer, or a pair of its high and low 32 bits. */
export function longOf(value: unknown): bigint {
  if (typeof value === 'bigint') return value
  if (Number.isSafeInteger(value)) return BigInt(value as number)
  if (Array.isArray(value) && value.length === 2 && value.every(Number.isInteger)) {
    return BigInt.asIntN(64, (BigInt(value[0]) << 32n) | BigInt.asUintN(32, BigInt(value[1])))
  }
  throw new InvalidArgumentError('a long is a bigint, a safe integer, or a pair of 32-bit numbers')
}
