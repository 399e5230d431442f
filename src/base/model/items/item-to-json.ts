import { InvalidArgumentError } from '../errors.js'
import { requireKnownOptions } from '../options.js'
import { withShortNames } from './component-names.js'
import { isFreeForm } from './embedded-snbt.js'
import { shortestOfFloat } from './float-text.js'
import { snbtOf } from './game-text.js'
import { type ItemTypes, type ItemTypesByName, itemFromJson, typeOfField } from './item-from-json.js'
import { type ItemKey, partsOfItem, prepareItem } from './item-key.js'
import { halvesOf } from './item-to-nbt.js'
import { type ItemCompound, ItemNumber, type ItemValue } from './item-value.js'
import { isCompound, nbtTypeOf } from './nbt-type.js'
import { type StackOptions, stackOfParts } from './saved-stack.js'

/** A saved stack as plain JSON: `{ id, count, components }`, or `{ id, Count, tag }` up to 1.20.4. */
export interface JsonStack {
  /** The item's id, with its namespace. */
  readonly id: string
  readonly [field: string]: unknown
}

/**
 * Writes an item as a saved stack in plain JSON, from which `itemFromJson` with the same `types` reads the same item.
 * `custom_data` is written as a string of SNBT, as Paper does, unless `types` describes it. A long beyond the safe
 * integers is a pair of 32-bit halves. For a large item, pass `node.item(key)`.
 * @throws InvalidArgumentError that names a number whose type would be lost; DefinitionMissingError
 */
export function itemToJson(
  item: string | ItemKey,
  types: ItemTypesByName = {},
  options: StackOptions = {},
): JsonStack {
  requireKnownOptions('itemToJson', options, { count: true, notation: true })
  const parts = partsOfItem(item)
  const byName = withShortNames(types)
  const fields = Object.entries(stackOfParts(parts, options)).map(([name, value]) => {
    if (!isCompound(value)) return [name, value instanceof ItemNumber ? value.value : value]
    const own = name === 'ForgeCaps' ? typeOfField(byName, name) : byName
    return [name, objectOf(value, own, [name])]
  })
  const stack = Object.fromEntries(fields) as JsonStack
  if (prepareItem(itemFromJson(stack, types)).text !== prepareItem(parts).text)
    throw new InvalidArgumentError(
      `item to JSON: ${parts.id} would be read back as another item with these types`,
    )
  return stack
}

function objectOf(compound: ItemCompound, types: ItemTypes | undefined, path: readonly string[]): unknown {
  const fields = Object.entries(compound).map(([name, value]) => {
    const own = typeOfField(types, name)
    const isText = own === undefined && isCompound(value) && isFreeForm(name) && areComponents(path)
    return [name, isText ? snbtOf(value) : jsonOf(value, own, [...path, name])]
  })
  return Object.fromEntries(fields)
}

/** Whether the path leads to the components of the stack or of an item in it, rather than into free-form data. */
function areComponents(path: readonly string[]): boolean {
  return path[0] === 'components' && path.at(-1) === 'components' && !path.some(isFreeForm)
}

function jsonOf(value: ItemValue, types: ItemTypes | undefined, path: readonly string[]): unknown {
  if (typeof value === 'string') return value
  if (isCompound(value)) return objectOf(value, types, path)
  if (Array.isArray(value)) {
    const elements = value.map((each, position) => jsonOf(each, types, [...path, String(position)]))
    // Two plain integers would be read as the halves of one long.
    const looksLikeLong = types === 'long' && elements.length === 2 && elements.every(Number.isInteger)
    return looksLikeLong ? elements.map((each) => halvesOf(BigInt(each as number))) : elements
  }
  if (typeof value === 'boolean') return types === 'byte' ? Number(value) : value
  const fail = (reason: string): never => {
    throw new InvalidArgumentError(`item to JSON, ${path.slice(1).join('.').slice(0, 200)}: ${reason}`)
  }
  const type = nbtTypeOf(value)
  if (types !== type) return fail(`JSON would lose the type '${type}'; say it in the types`)
  if (value instanceof Int8Array || value instanceof Int32Array) return [...value]
  if (value instanceof BigInt64Array) return Array.from(value, jsonOfLong)
  const number = value instanceof ItemNumber ? value.value : (value as number | bigint)
  if (typeof number === 'bigint') return jsonOfLong(number)
  if (!Number.isFinite(number) || Object.is(number, -0)) return fail(`JSON cannot hold ${snbtOf(value)}`)
  return type === 'float' ? jsonOfFloat(number) : number
}

function jsonOfLong(long: bigint): unknown {
  return Number.isSafeInteger(Number(long)) ? Number(long) : halvesOf(long)
}

/** Prefers 0.05 to 0.05000000074505806, unless rounding to a double first would lead to another float. */
function jsonOfFloat(float: number): number {
  const shortest = shortestOfFloat(float)
  return Math.fround(shortest) === float ? shortest : float
}
