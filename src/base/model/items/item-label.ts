import { snbtOf } from './game-text.js'
import { type ItemKey, partsOfItem } from './item-key.js'
import type { ItemValue } from './item-value.js'

const LABEL_LENGTH = 48
/** Where games keep the name that a player sees: components since 1.20.5, NBT before, and Luanti's metadata. */
const NAME_PATHS = [
  ['custom_name'],
  ['item_name'],
  ['written_book_content', 'title'],
  ['display', 'Name'],
  ['title'],
  ['description'],
] as const
const FORMATTING_CODE = /§./gu

/** A few words by which a person recognises a large item: the name in its data, or else how its data begins. */
export function labelOf(item: string | ItemKey): string {
  const { components } = partsOfItem(item)
  const text = namesOf(components)[0] ?? snbtOf(components as ItemValue)
  const label = [...text.slice(0, 2 * LABEL_LENGTH + 2)]
  return label.length > LABEL_LENGTH ? `${label.slice(0, LABEL_LENGTH).join('')}…` : label.join('')
}

/** The names in an item's components as a player sees them, with the one that the game prefers first. */
export function namesOf(components: unknown): string[] {
  return NAME_PATHS.map((path) =>
    plainText(path.reduce(field, components)).replace(FORMATTING_CODE, ''),
  ).filter((name) => name !== '')
}

function field(value: unknown, name: string): unknown {
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>)[name] : undefined
}

/** The visible text of a chat component, which may be a string, a list, a compound, or any of these as JSON text. */
function plainText(component: unknown, mayBeJson = true): string {
  if (Array.isArray(component)) return component.map((part) => plainText(part, false)).join('')
  if (typeof component === 'string') return mayBeJson ? plainText(parsedJson(component), false) : component
  if (typeof component !== 'object' || component === null) return ''
  return ['text', 'raw', '', 'extra'].map((name) => plainText(field(component, name), false)).join('')
}

function parsedJson(text: string): unknown {
  if (!/^["[{]/.test(text)) return text
  try {
    return JSON.parse(text)
  } catch {
    // A plain name such as "[Boss] Sword".
    return text
  }
}
