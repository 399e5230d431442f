import { requireKnownOptions } from '../options.js'
import type { NbtTag } from './item-from-nbt.js'
import { type ItemKey, partsOfItem } from './item-key.js'
import { type ItemCompound, ItemNumber, type ItemValue } from './item-value.js'
import { wrapped } from './mixed-lists.js'
import { nbtTypeOf } from './nbt-type.js'
import { type StackOptions, stackOfParts } from './saved-stack.js'

/** A saved stack in the form of prismarine-nbt. It has the empty name that the root of an NBT file needs. */
export interface NbtStack extends NbtTag {
  /** A stack is always a compound. */
  readonly type: 'compound'
  /** The name of the root tag, which is empty. */
  readonly name: string
  /** The fields: `id`, then `Count` and `tag`, or `count` and `components`. An item without data has only the first two. */
  readonly value: Record<string, NbtTag>
}

/**
 * Writes an item as a saved stack for prismarine-nbt; the inverse of `itemFromNbt`. A long is a pair of 32-bit halves,
 * and an empty list has the element type `end`, as the game writes it. For a large item, pass `node.item(key)`.
 * @throws InvalidArgumentError if the count or an integer is too large for NBT; DefinitionMissingError
 */
export function itemToNbt(item: string | ItemKey, options: StackOptions = {}): NbtStack {
  requireKnownOptions('itemToNbt', options, { count: true, notation: true })
  return { type: 'compound', name: '', value: fieldsOf(stackOfParts(partsOfItem(item), options)) }
}

function fieldsOf(compound: ItemCompound): Record<string, NbtTag> {
  return Object.fromEntries(
    Object.entries(compound).map(([name, value]) => [
      name,
      { type: nbtTypeOf(value), value: payloadOf(value) },
    ]),
  )
}

function payloadOf(value: ItemValue): unknown {
  if (typeof value === 'string') return value
  if (typeof value === 'boolean') return Number(value)
  if (typeof value === 'number' || typeof value === 'bigint')
    return nbtTypeOf(value) === 'int' ? new ItemNumber('int', value).value : value
  if (value instanceof ItemNumber)
    return typeof value.value === 'bigint' ? halvesOf(value.value) : value.value
  if (value instanceof Int8Array || value instanceof Int32Array) return [...value]
  if (value instanceof BigInt64Array) return Array.from(value, halvesOf)
  if (!Array.isArray(value)) return fieldsOf(value as ItemCompound)
  const elements = wrapped(value)
  return { type: elements.length === 0 ? 'end' : nbtTypeOf(elements[0]!), value: elements.map(payloadOf) }
}

/** Splits a long into its high and low 32 bits, both signed. */
export function halvesOf(long: bigint): [number, number] {
  return [Number(long >> 32n), Number(BigInt.asIntN(32, long))]
}
