/**
 * Items as JSON, without loss in either direction. JSON has one type of number where item data has six, so a value that
 * plain JSON cannot express is an object with a single name that begins with `$`, such as `{"$float": 0.5}`. An ordinary
 * name that begins with `$` gets a second one.
 */

import * as v from 'valibot'
import { DefinitionMissingError, InvalidArgumentError } from '../base/model/errors.js'
import { DEFAULT_NAMESPACE, endOfItemId, unquotedItemId } from '../base/model/items/item-id.js'
import type { ItemKey } from '../base/model/items/item-key.js'
import { MAX_ITEM_DEPTH } from '../base/model/items/item-scanner.js'
import { type ItemCompound, ItemNumber, type ItemValue } from '../base/model/items/item-value.js'
import { gameApiAccess } from '../node/access/game-api.js'
import type { MeshNode } from '../node/mesh-node.js'
import { base64, isEmptyTable, text, wholeOf } from './fields.js'

/** The component that holds a game's opaque bytes, in base64. */
const BYTES = 'silo:bytes'
const SPECIAL_FLOATS: readonly unknown[] = ['NaN', 'Infinity', '-Infinity', '-0']

const components = v.pipe(
  v.unknown(),
  v.description(
    'An object without null values. A typed number is written like {"$byte": 5}, and an array like {"$intArray": [1]}.',
  ),
)

/** An item in an answer. */
export const itemOutput = v.object({
  key: v.pipe(
    v.string(),
    v.description('The canonical key. Two items are of one kind if their keys are equal.'),
  ),
  id: v.string(),
  shortId: v.optional(
    v.pipe(v.string(), v.description('The id without its namespace, if that is the default one.')),
  ),
  components: v.optional(components),
  bytes: v.optional(v.string()),
  incomplete: v.optional(
    v.pipe(
      v.literal(true),
      v.description('This server does not hold the data of this large item at present.'),
    ),
  ),
})

/** An item in a request: a key or any other notation, or an object. An item of an answer is valid as it is. */
export const itemInput = v.union(
  [
    v.string(),
    v.strictObject({
      key: text,
      id: v.string(),
      shortId: text,
      components: v.exactOptional(components),
      bytes: v.exactOptional(base64),
      incomplete: v.exactOptional(v.literal(true)),
    }),
  ],
  'a string, or an object with id and optionally components or base64 bytes, expected',
)

/** Returns the item in a form that storages accept. @throws InvalidArgumentError, DefinitionMissingError */
export function readItem(item: v.InferOutput<typeof itemInput>, node: MeshNode): string | ItemKey {
  if (typeof item === 'string') return item
  if (item.incomplete) return item.key ?? fail('an incomplete item needs its key')
  const data = isEmptyTable(item.components ?? null) ? {} : readValue(item.components, 1)
  if (!isCompound(data)) return fail('components must be an object')
  const opaque =
    item.bytes === undefined ? {} : { [BYTES]: Buffer.from(item.bytes, 'base64').toString('base64') }
  return node.item({ id: item.id, components: { ...data, ...opaque } })
}

/** Describes the item with this key, or with this canonical text. */
export function writeItem(key: string, node: MeshNode, itemText = key): v.InferOutput<typeof itemOutput> {
  const endOfId = endOfItemId(key)
  const id = unquotedItemId(key.slice(0, endOfId))
  const namespace = `${gameApiAccess(node).config.itemNamespace ?? DEFAULT_NAMESPACE}:`
  const names = { key, id, ...(id.startsWith(namespace) && { shortId: id.slice(namespace.length) }) }
  if (endOfId === key.length) return names
  try {
    const { [BYTES]: bytes, ...others } = node.item(itemText).components
    const isOpaque = typeof bytes === 'string' && Buffer.from(bytes, 'base64').toString('base64') === bytes
    const data = isOpaque || bytes === undefined ? others : { ...others, [BYTES]: bytes }
    const hasData = Object.keys(data).length > 0
    return { ...names, ...(hasData && { components: writeValue(data) }), ...(isOpaque && { bytes }) }
  } catch (error) {
    if (error instanceof DefinitionMissingError) return { ...names, incomplete: true }
    throw error
  }
}

function readValue(value: unknown, depth: number): ItemValue {
  if (typeof value === 'string' || typeof value === 'boolean') return value
  if (typeof value === 'number') return Number.isInteger(value) ? wholeOf(value, 'item') : value
  if (value === null) return fail('null is no item data')
  if (depth > MAX_ITEM_DEPTH) fail(`nested deeper than ${MAX_ITEM_DEPTH}`)
  if (Array.isArray(value)) return value.map((each) => readValue(each, depth + 1))
  const fields = Object.entries(value as object)
  if (fields.length === 1 && /^\$(?!\$)/.test(fields[0]![0])) return readTyped(...fields[0]!)
  return Object.fromEntries(
    fields.map(([name, each]) => {
      if (/^\$(?!\$)/.test(name)) fail(`write the name ${name} as $${name}`)
      return [name.replace(/^\$/, ''), readValue(each, depth + 1)]
    }),
  )
}

function readTyped(tag: string, value: unknown): ItemValue {
  const integer = (each: unknown) =>
    typeof each === 'number' || typeof each === 'string' ? wholeOf(each, tag) : fail(`${tag} needs a number`)
  const list = (type: 'byte' | 'int' | 'long') =>
    Array.isArray(value)
      ? value.map((each) => new ItemNumber(type, integer(each)).value)
      : fail(`${tag} needs a list`)
  switch (tag) {
    case '$byte':
    case '$short':
    case '$long':
      return new ItemNumber(tag.slice(1) as 'byte' | 'short' | 'long', integer(value))
    case '$float':
    case '$double':
      if (typeof value !== 'number' && !SPECIAL_FLOATS.includes(value)) fail(`${tag} needs a number`)
      return new ItemNumber(tag.slice(1) as 'float' | 'double', Number(value))
    case '$integer':
      return integer(value)
    case '$byteArray':
      return Int8Array.from(list('byte'), Number)
    case '$intArray':
      return Int32Array.from(list('int'), Number)
    case '$longArray':
      return BigInt64Array.from(list('long'), BigInt)
    default:
      return fail(`${tag} is no type; if it is a name, write it as $${tag}`)
  }
}

function writeValue(value: ItemValue): unknown {
  if (typeof value === 'bigint') return { $integer: String(value) }
  if (typeof value !== 'object') return value
  if (value instanceof ItemNumber) return { [`$${value.type}`]: writeNumber(value.value) }
  if (value instanceof Int8Array) return { $byteArray: [...value] }
  if (value instanceof Int32Array) return { $intArray: [...value] }
  if (value instanceof BigInt64Array) return { $longArray: Array.from(value, String) }
  if (!isCompound(value)) return value.map(writeValue)
  return Object.fromEntries(
    Object.entries(value).map(([name, each]) => [name.startsWith('$') ? `$${name}` : name, writeValue(each)]),
  )
}

function writeNumber(value: number | bigint): number | string {
  if (Object.is(value, -0)) return '-0'
  return typeof value === 'number' && Number.isFinite(value) ? value : String(value)
}

function isCompound(value: ItemValue): value is ItemCompound {
  return typeof value === 'object' && [Object.prototype, null].includes(Object.getPrototypeOf(value))
}

function fail(reason: string): never {
  throw new InvalidArgumentError(`item: ${reason}`)
}
