/**
 * Converts between an item and the compound in which the game saves a stack of it.
 *
 * An item's data is one flat compound, which holds either components or the entries of a tag. Three reserved names carry
 * what a stack has besides: `@Damage` (the variant or wear, up to 1.12), `@ForgeCaps` (Forge's capabilities), and `@tag`
 * (those entries of a tag that would be altered if they were taken for components). A server that does not know these
 * names treats them as ordinary data.
 */

import { InvalidArgumentError } from '../errors.js'
import { shortName, withLongNames, withShortNames } from './component-names.js'
import { withParsedSnbt } from './embedded-snbt.js'
import { foreignStack } from './foreign-forms.js'
import { canonicalItemId, unquotedItemId } from './item-id.js'
import { printCompound } from './item-printer.js'
import { type ItemCompound, ItemNumber, type ItemValue } from './item-value.js'
import { compoundOf, isCompound } from './nbt-type.js'

/**
 * The generation of the game's item format: 'components' since 1.20.5, as in `id[damage=5]`, and 'tag' up to 1.20.4, as
 * in `id{Damage:5}`.
 */
export type ItemNotation = 'components' | 'tag'

/** Options of `itemToNbt` and `itemToJson`. */
export interface StackOptions {
  /** The size of the stack, 1 by default. */
  readonly count?: number | bigint
  /**
   * 'tag' writes `{ id, Count, tag }` and 'components' writes `{ id, count, components }`. A key does not record the
   * version of the game, so pass this if you know it. By default the names in the item's data decide, and an item without
   * data is written as 'components'.
   */
  readonly notation?: ItemNotation
}

/** An item's id, and the data that distinguishes it from other items with that id. */
export interface ItemParts {
  readonly id: string
  readonly components: ItemCompound
}

/** The fields of a saved stack that do not affect the kind of item. */
const NOT_THE_KIND = new Set(['count', 'Count', 'Slot', 'slot', 'DataVersion'])
const RESERVED = new Set(['@Damage', '@ForgeCaps', '@tag'])
const COMPONENT = /^!?(?:[a-z0-9_.-]+:)?[a-z0-9_./-]+$/
/** Entries of vanilla tags whose names look like those of components. */
const TAG_ONLY = new Set([
  'author',
  'custom_potion_effects',
  'display',
  'effects',
  'ench',
  'filtered_pages',
  'filtered_title',
  'generation',
  'map',
  'map_scale_direction',
  'map_to_lock',
  'pages',
  'resolved',
  'title',
])

/** Returns the item in a saved stack, ignoring its count and slot. @throws InvalidArgumentError */
export function partsOfStack(stack: ItemCompound, namespace: string): ItemParts {
  const foreign = foreignStack(stack)
  if (foreign !== undefined) throw new InvalidArgumentError(foreign)
  const { id, components, tag, Damage: damage, ForgeCaps: capabilities, ...rest } = stack
  const other = Object.keys(rest).find((name) => !NOT_THE_KIND.has(name))
  if (other !== undefined) {
    throw new InvalidArgumentError(`a saved item has no field ${JSON.stringify(other.slice(0, 64))}`)
  }
  if (components !== undefined && tag !== undefined) {
    throw new InvalidArgumentError('a saved item has components or a tag, not both')
  }
  const data = [
    ...Object.entries(withShortNames(dataOf(components))),
    ...entriesOfTag(dataOf(tag)),
    ...entryOfDamage(damage),
    ...entryUnlessEmpty('@ForgeCaps', dataOf(capabilities)),
  ]
  return { id: canonicalItemId(id, namespace), components: compoundOf(data) }
}

type Entry = readonly [string, ItemValue]

function dataOf(value: ItemValue = {}): ItemCompound {
  if (isCompound(value)) return value
  throw new InvalidArgumentError('the data of a saved item is a compound')
}

function entriesOfTag(tag: ItemCompound): Entry[] {
  const entries = Object.entries(tag)
  const apart = new Set(entries.filter(wouldBeAltered))
  return [...entries.filter((entry) => !apart.has(entry)), ...entryUnlessEmpty('@tag', compoundOf(apart))]
}

function wouldBeAltered([name, value]: Entry): boolean {
  if (RESERVED.has(name) || shortName(name) !== name) return true
  const alone = compoundOf([[name, value]])
  const parsed = withParsedSnbt(alone)
  return parsed[name] !== value && printCompound(parsed) !== printCompound(alone)
}

/** The game writes `Damage:0s` on every stack up to 1.12, and assumes 0 if the field is missing. */
function entryOfDamage(damage: ItemValue = 0): Entry[] {
  const value = damage instanceof ItemNumber ? damage.value : damage
  if (typeof value !== 'number') throw new InvalidArgumentError('the Damage of a saved item is a short')
  return value === 0 ? [] : [['@Damage', new ItemNumber('short', value)]]
}

function entryUnlessEmpty(name: string, compound: ItemCompound): Entry[] {
  return Object.keys(compound).length === 0 ? [] : [[name, compound]]
}

/**
 * The inverse of `partsOfStack`.
 * @throws InvalidArgumentError if the count or the data does not fit the notation
 */
export function stackOfParts({ id, components }: ItemParts, options: StackOptions): ItemCompound {
  const { count = 1, notation = notationOf(components) } = options
  requireNotation(notation)
  const head: Entry[] = [['id', unquotedItemId(id)], entryOfCount(count, notation)]
  if (notation === 'components') {
    if (needsStack(components))
      throw new InvalidArgumentError(`${id} has data of a version before 1.20.5; use the notation 'tag'`)
    return compoundOf([...head, ...entryUnlessEmpty('components', withLongNames(components))])
  }
  const { '@Damage': damage, '@ForgeCaps': capabilities, '@tag': apart, ...tag } = components
  const stack = compoundOf([
    ...head,
    ...(damage === undefined ? [] : [['Damage', damage] as const]),
    ...entryUnlessEmpty('tag', { ...tag, ...dataOf(apart) }),
    ...entryUnlessEmpty('ForgeCaps', dataOf(capabilities)),
  ])
  if (
    needsStack(components) &&
    printCompound(partsOfStack(stack, '').components) !== printCompound(components)
  )
    throw new InvalidArgumentError(`${id} uses the reserved names ${[...RESERVED].join(', ')} for other data`)
  return stack
}

function entryOfCount(count: number | bigint, notation: ItemNotation): Entry {
  const [name, type, most] =
    notation === 'tag' ? (['Count', 'byte', 127] as const) : (['count', 'int', 2 ** 31 - 1] as const)
  if ((typeof count === 'bigint' || Number.isInteger(count)) && count >= 1 && count <= most)
    return [name, new ItemNumber(type, count)]
  throw new InvalidArgumentError(`count: a stack holds 1 to ${most} items, not ${String(count)}`)
}

/** Whether the data has parts that only a saved stack can express, and the argument of `/give` cannot. */
export function needsStack(data: ItemCompound): boolean {
  return Object.keys(data).some((name) => RESERVED.has(name))
}

/** Guesses the generation of the game from the names in an item's data. */
export function notationOf(data: ItemCompound): ItemNotation {
  const isTag = Object.entries(data).some((entry) => TAG_ONLY.has(entry[0]) || !canBeComponent(entry))
  return isTag ? 'tag' : 'components'
}

/** Whether the entry can be written between the brackets of `id[…]`, where a removed component has no value. */
export function canBeComponent([name, value]: Entry): boolean {
  if (!COMPONENT.test(name)) return false
  return !name.startsWith('!') || (isCompound(value) && Object.keys(value).length === 0)
}

/** @throws InvalidArgumentError */
export function requireNotation(notation: unknown): void {
  if (notation !== 'tag' && notation !== 'components')
    throw new InvalidArgumentError(`notation: 'components' or 'tag' expected, not ${String(notation)}`)
}
