import { snbtOf } from './game-text.js'
import { type ItemKey, partsOfItem } from './item-key.js'
import type { ItemValue } from './item-value.js'

const LABEL_LENGTH = 48
/** Where the versions of Minecraft keep what a player reads as an item's name. */
const NAME_PATHS = [
  ['custom_name'],
  ['item_name'],
  ['written_book_content', 'title'],
  ['display', 'Name'],
  ['title'],
]

/** A few words by which a person recognises a large item: the name in its data, or else how its data begins. */
export function labelOf(item: string | ItemKey): string {
  const { components } = partsOfItem(item)
  const names = NAME_PATHS.map((path) => wordsOf(path.reduce<unknown>(fieldOf, components)))
  const label = [
    ...(names.find((name) => name !== '') ?? snbtOf(components as ItemValue)).slice(0, 2 * LABEL_LENGTH + 2),
  ]
  return label.length > LABEL_LENGTH ? `${label.slice(0, LABEL_LENGTH).join('')}…` : label.join('')
}

function fieldOf(value: unknown, name: string): unknown {
  const fields = (typeof value === 'object' ? value : undefined) as Record<string, unknown> | null | undefined
  return fields?.[name] ?? fields?.[`minecraft:${name}`]
}

/** The words of a text component, which older versions of the game store as JSON in a string. */
function wordsOf(value: unknown, depth = 0): string {
  if (value === undefined || depth > 8) return ''
  if (Array.isArray(value)) return value.map((part) => wordsOf(part, depth + 1)).join('')
  if (typeof value !== 'string')
    return ['raw', 'text', 'extra'].map((name) => wordsOf(fieldOf(value, name), depth + 1)).join('')
  try {
    return /^["[{]/.test(value) ? wordsOf(JSON.parse(value), depth + 1) : value
  } catch {
    return value
  }
}
