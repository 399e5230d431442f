import { InvalidArgumentError } from '../errors.js'
import { shortName, withShortNames } from './component-names.js'
import { foreignStack } from './foreign-forms.js'
import { longOf } from './item-from-nbt.js'
import { DEFAULT_NAMESPACE } from './item-id.js'
import type { ItemKey } from './item-key.js'
import { ItemScanner, MAX_ITEM_DEPTH } from './item-scanner.js'
import { ItemNumber, type ItemNumberType, type ItemValue } from './item-value.js'
import { compoundOf } from './nbt-type.js'
import { partsOfStack } from './saved-stack.js'

/**
 * The NBT types of the numbers in plain JSON. The name of a type applies to all numbers below that point, and an
 * object gives the types of its fields. A list passes its type on to its elements, except that `'byteArray'`,
 * `'intArray'` and `'longArray'` make the list itself an array.
 *
 * Under 'long', a list of two integers is the high and low half of one number.
 */
export type ItemTypes = ItemNumberType | 'byteArray' | 'intArray' | 'longArray' | ItemTypesByName

/** Types of numbers for each field of an object; `'*'` means any other field. */
export interface ItemTypesByName {
  readonly [name: string]: ItemTypes
}

const ARRAYS = {
  byteArray: (values: readonly unknown[]) =>
    Int8Array.from(values, (value) => Number(new ItemNumber('byte', Number(value)).value)),
  intArray: (values: readonly unknown[]) =>
    Int32Array.from(values, (value) => Number(new ItemNumber('int', value as number).value)),
  longArray: (values: readonly unknown[]) => BigInt64Array.from(values, longOf),
}

/**
 * Reads a saved stack in plain JSON, such as that of Paper's `serializeItemAsJson`. JSON has one type of number
 * where the game has six, so `types` gives the type for each component; `MINECRAFT_TYPES` covers the common ones.
 * @throws InvalidArgumentError that names a number without a type
 */
export function itemFromJson(
  stack: unknown,
  types: ItemTypesByName = {},
  namespace = DEFAULT_NAMESPACE,
): Required<ItemKey> {
  const fields = fieldsOf(stack)
  // The components in these maps are SNBT, which must not be mistaken for strings.
  if (fields.schema_version !== undefined || typeof fields.type === 'string')
    return itemFromPaper(stack, namespace)
  const foreign = foreignStack(fields)
  if (foreign !== undefined) throw new InvalidArgumentError(foreign)
  const byName = withShortNames(types)
  const read = (data: unknown) =>
    compoundOf(
      Object.entries(fieldsOf(data)).map(([name, value]) => [
        name,
        typed(value, typeOfField(byName, name), [shortName(name)]),
      ]),
    )
  const values = Object.entries(fields).flatMap(([name, value]): [string, ItemValue][] => {
    if (value === undefined) return []
    if (name === 'components' || name === 'tag') return [[name, read(value)]]
    return [
      [name, name === 'ForgeCaps' ? typed(value, typeOfField(byName, name), [name]) : (value as ItemValue)],
    ]
  })
  return partsOfStack(compoundOf(values), namespace)
}

/**
 * Reads the map that `ItemStack.serialize()` returns. In Paper's form, `{ id, count, components }`, each component
 * is a string of SNBT, which carries its own types. Bukkit's form, `{ v, type, amount }`, is read if it has no
 * `meta`.
 * @throws InvalidArgumentError
 */
export function itemFromPaper(stack: unknown, namespace = DEFAULT_NAMESPACE): Required<ItemKey> {
  const { '==': _class, ...fields } = fieldsOf(stack)
  if (typeof fields.type === 'string') return itemOfMaterial(fields)
  const { components = {}, schema_version: _schema, ...rest } = fields
  const values = Object.entries(fieldsOf(components)).map(([name, text]): [string, ItemValue] => {
    if (typeof text !== 'string') {
      throw new InvalidArgumentError(`${name}: text expected; itemFromJson takes plain values`)
    }
    const scanner = new ItemScanner(text)
    const value = scanner.value(2)
    scanner.skipSpace()
    if (scanner.offset < text.length) scanner.fail(`text after the value of ${name}`)
    return [name, value]
  })
  return partsOfStack(
    compoundOf([...Object.entries(rest as Record<string, ItemValue>), ['components', compoundOf(values)]]),
    namespace,
  )
}

/** Reads Bukkit's `{ v, type, amount }`. Since 1.13, which added `v`, a material is the vanilla id in upper case. */
function itemOfMaterial(fields: Readonly<Record<string, unknown>>): Required<ItemKey> {
  const { v: version, type, amount: _amount, meta, ...rest } = fields
  if (version === undefined || String(type).startsWith('LEGACY_'))
    throw new InvalidArgumentError(
      "Bukkit's material names from before 1.13 differ from the game's ids; pass the stack's NBT instead",
    )
  if (meta !== undefined)
    throw new InvalidArgumentError(
      "Bukkit's serialized ItemMeta is not the game's data; pass the id and ItemMeta.getAsComponentString() or getAsString()",
    )
  const id = String(type).toLowerCase()
  return partsOfStack(
    compoundOf([...Object.entries(rest as Record<string, ItemValue>), ['id', id]]),
    DEFAULT_NAMESPACE,
  )
}

function typed(value: unknown, types: ItemTypes | undefined, path: readonly string[]): ItemValue {
  const fail = (reason: string): never => {
    throw new InvalidArgumentError(`item from JSON, ${path.join('.').slice(0, 200)}: ${reason}`)
  }
  if (path.length >= MAX_ITEM_DEPTH) fail(`nested deeper than ${MAX_ITEM_DEPTH}`)
  if (typeof value === 'string') return value
  if (typeof value === 'boolean') return value
  if (typeof value === 'number' || typeof value === 'bigint') {
    if (typeof types !== 'string') return fail(`${value} has lost its type in JSON; say it in the types`)
    if (!Number.isFinite(Number(value))) return fail(`${value} is not a number of JSON`)
    if (types in ARRAYS) return fail(`a list expected for ${types}`)
    return attempt(() => new ItemNumber(types as ItemNumberType, value), fail)
  }
  if (Array.isArray(value)) {
    if (types === 'byteArray' || types === 'intArray' || types === 'longArray') {
      return attempt(() => ARRAYS[types](value), fail)
    }
    if (types === 'long' && isPair(value)) return new ItemNumber('long', longOf(value))
    if (types === undefined && value.some((each) => typeof each === 'boolean')) {
      return fail('a list or an array of bytes? Say it in the types')
    }
    return value.map((each, position) => typed(each, types, [...path, String(position)]))
  }
  if (typeof value !== 'object' || value === null) return fail(`${value} is no item data`)
  return compoundOf(
    Object.entries(value).map(([name, each]) => [
      name,
      typed(each, typeOfField(types, name), [...path, name]),
    ]),
  )
}

/** Returns the types for a field. The field may be a component of a nested item, so its short name is tried too. */
export function typeOfField(types: ItemTypes | undefined, name: string): ItemTypes | undefined {
  if (typeof types !== 'object') return types
  const known = [name, shortName(name), '*'].find((each) => Object.hasOwn(types, each))
  return known === undefined ? undefined : types[known]
}

function attempt<T>(read: () => T, fail: (reason: string) => never): T {
  try {
    return read()
  } catch (error) {
    return fail((error as Error).message)
  }
}

/** Whether a list is taken for the two halves of a long. To give a list of two longs, use bigints or pairs. */
function isPair(value: readonly unknown[]): boolean {
  return value.length === 2 && value.every(Number.isInteger)
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  if (typeof value === 'object' && value !== null && !Array.isArray(value))
    return value as Record<string, unknown>
  throw new InvalidArgumentError('item from JSON: an object with id and components expected')
}
