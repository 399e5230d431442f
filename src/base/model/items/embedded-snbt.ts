/**
 * The components that hold free-form NBT may also be written as a string of SNBT, `custom_data:"{level:3}"`. The game
 * accepts both forms, and Paper's JSON uses the string because it preserves the types of numbers. Keys use the compound.
 */

import { InvalidArgumentError } from '../errors.js'
import { shortName } from './component-names.js'
import { printCompound } from './item-printer.js'
import { ItemScanner } from './item-scanner.js'
import type { ItemCompound, ItemValue } from './item-value.js'
import { isCompound, mapCompound } from './nbt-type.js'

const FREE_FORM = new Set(['custom_data', 'entity_data', 'bucket_entity_data', 'block_entity_data'])
/** The levels between a component of a box and a component of an item in it, at most. */
const LEVELS_PER_BOX = 4

export function isFreeForm(component: string): boolean {
  return FREE_FORM.has(shortName(component))
}

/** Replaces strings of SNBT by their compounds, also in the items that this item contains. */
export function withParsedSnbt(components: ItemCompound, depth = 2): ItemCompound {
  return mapCompound(components, (value, name) => {
    if (isFreeForm(name)) return typeof value === 'string' ? parsed(value, depth) : value
    const inStack = (stack: ItemValue) =>
      mapField(stack, 'components', (inner) =>
        isCompound(inner) ? withParsedSnbt(inner, depth + LEVELS_PER_BOX) : inner,
      )
    switch (shortName(name)) {
      case 'use_remainder':
        return inStack(value)
      case 'bundle_contents':
      case 'charged_projectiles':
        return Array.isArray(value) ? value.map(inStack) : value
      case 'container':
        return Array.isArray(value) ? value.map((slot) => mapField(slot, 'item', inStack)) : value
      default:
        return value
    }
  })
}

function mapField(value: ItemValue, field: string, change: (value: ItemValue) => ItemValue): ItemValue {
  return isCompound(value)
    ? mapCompound(value, (each, name) => (name === field ? change(each) : each))
    : value
}

/** A string that is not a valid compound remains a string, because another game may use the same name for plain text. */
function parsed(text: string, depth: number): ItemValue {
  try {
    const scanner = new ItemScanner(text)
    const compound = scanner.compound(depth)
    scanner.skipSpace()
    printCompound(compound)
    return scanner.offset === text.length ? compound : text
  } catch (error) {
    if (error instanceof InvalidArgumentError) return text
    throw error
  }
}
