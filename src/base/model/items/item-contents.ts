/** Item data has no type for a stack, so the items within an item are recognised by their form. */

import { withShortNames } from './component-names.js'
import { type ItemCompound, ItemNumber, type ItemValue } from './item-value.js'
import { isCompound } from './nbt-type.js'

/** The names under which Minecraft keeps the items within an item, as components and as tags, and those that other games tend to use. */
const HOLDS_ITEMS = /^(container|bundle_contents|charged_?projectiles|items|contents|inventory)$/i
export const NAMES_STACK = /^(id|item)$/i
export const COUNTS_STACK = /^(count|amount|quantity)$/i
const DATA_OF_STACK = /^(components|tag)$/i

/** A stack within an item. */
export interface InnerStack {
  /** An item's id, or its whole text. */
  readonly name: string
  readonly data: ItemCompound
  readonly count: bigint
}

export function isNameOfContents(name: string): boolean {
  return HOLDS_ITEMS.test(name.replace(/^.*:/, ''))
}

/** The stacks that an item holds directly. Their own contents are in their data. */
export function* stacksWithin(value: ItemValue, isInContents = false): IterableIterator<InnerStack> {
  if (Array.isArray(value)) for (const each of value) yield* stacksWithin(each, isInContents)
  if (!isCompound(value)) return
  const stack = isInContents ? stackOf(value) : undefined
  if (stack) yield stack
  else
    for (const [name, each] of Object.entries(value))
      yield* stacksWithin(each, isInContents || isNameOfContents(name))
}

/** A game may keep a stack's data beside its id, and not in a field of its own. */
function stackOf(compound: ItemCompound): InnerStack | undefined {
  const field = (pattern: RegExp) => Object.entries(compound).find(([name]) => pattern.test(name))?.[1]
  const name = field(NAMES_STACK)
  if (typeof name !== 'string') return undefined
  const data = field(DATA_OF_STACK)
  const count = numberOf(field(COUNTS_STACK)) ?? 1
  return {
    name,
    data: withShortNames(isCompound(data) ? data : compound),
    count: typeof count === 'bigint' || Number.isInteger(count) ? BigInt(count) : 1n,
  }
}

/** The value of a number of any type. */
export function numberOf(value: ItemValue | undefined): number | bigint | undefined {
  if (value instanceof ItemNumber) return value.value
  if (typeof value === 'boolean') return Number(value)
  return typeof value === 'number' || typeof value === 'bigint' ? value : undefined
}
