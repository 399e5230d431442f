import { InvalidArgumentError } from '../errors.js'
import { type ItemKey, partsOfItem } from './item-key.js'
import { type ItemStyle, printValue } from './item-printer.js'
import type { ItemValue } from './item-value.js'
import { printTyped } from './number-text.js'
import {
  canBeComponent,
  type ItemNotation,
  needsStack,
  notationOf,
  requireNotation,
  stackOfParts,
} from './saved-stack.js'

/** Escapes only quotes and backslashes, because versions before 1.21.5 know no other escapes. */
const GAME: ItemStyle = {
  string: (value) => `"${value.replace(/["\\]/g, '\\$&')}"`,
  number: (value) => printTyped(value) + (value.type === 'double' && Number.isFinite(value.value) ? 'd' : ''),
}

/**
 * Writes an item as the argument of commands such as `/give`. A key does not record the version of the game, so the names
 * in the item's data decide unless you pass `notation`. An item with data that such an argument cannot express, such as
 * Forge's capabilities, is written as a saved stack. For a large item, pass `node.item(key)`.
 * @throws InvalidArgumentError if the data does not fit the notation; DefinitionMissingError
 */
export function gameText(item: string | ItemKey, notation?: ItemNotation): string {
  const { id, components } = partsOfItem(item)
  const chosen = notation ?? notationOf(components)
  requireNotation(chosen)
  const names = Object.keys(components).sort()
  if (names.length === 0) return id
  if (needsStack(components))
    return printValue(stackOfParts({ id, components }, { notation: chosen }), GAME, 0)
  if (chosen === 'tag') return id + snbtOf(components)
  const parts = names.map((name) => {
    const value = components[name]!
    if (!canBeComponent([name, value]))
      throw new InvalidArgumentError(
        `${JSON.stringify(name.slice(0, 64))} cannot be written as a component; use the notation 'tag'`,
      )
    return name.startsWith('!') ? name : `${name}=${snbtOf(value)}`
  })
  return `${id}[${parts.join(',')}]`
}

/** Writes a value as SNBT for the game. */
export function snbtOf(value: ItemValue): string {
  return printValue(value, GAME)
}
