import { InvalidArgumentError } from '../errors.js'
import { ItemScanner } from './item-scanner.js'
import { definitionHash, LARGE_KEY_ENDING } from './large-item.js'
import { quoted } from './quoted-text.js'

/** The namespace of ids that have none, unless the option `itemNamespace` sets another. */
export const DEFAULT_NAMESPACE = 'minecraft'

/** Matches ids that are already canonical, and can therefore be used as keys without parsing. */
export const PLAIN_ITEM_ID = /^[a-z0-9_.-]+:[a-z0-9_./-]+$/
const NAMESPACE = /^[a-z0-9_.-]+$/
const PATH = /^[a-z0-9_./-]+$/
const PATH_WITH_CAPITALS = /^[A-Za-z0-9_./-]+$/
/**
 * Composing accents takes quadratic time, so a longer name is refused before that. It joins at most four characters into one,
 * so none of those would fit into a key.
 */
const MAX_NAME_READ = 4_000
/** Matches the id at the start of a key, if it has quotes. */
const QUOTED_ID = /^[^"{]*"(?:[^"\\]|\\.)*"/
/** Matches the text before an item's data or the quoted part of its id. */
const BARE = /[^"{[]*/y

/**
 * Reads an id such as `minecraft:stone`, `stone`, `Anomaly_Core` or `rust:"Metal Pipe;2"`. The canonical form that
 * it returns has a namespace, and has quotes exactly if the name contains characters that Minecraft's ids do not.
 * @throws InvalidArgumentError
 */
export function readItemId(scanner: ItemScanner, namespace: string): string {
  const start = scanner.offset
  const bare = scanner.take(BARE)
  if (scanner.text[scanner.offset] !== '"') return itemId(bare, namespace, scanner, start)
  const colon = bare.indexOf(':')
  if (bare !== '' && colon !== bare.length - 1) scanner.fail("':' expected before the quotes of an id")
  const given = scanner.string()
  if (given.length > MAX_NAME_READ)
    scanner.fail(`the name in quotes has ${given.length} characters, and no id can have a thousand`, start)
  // Accented letters have two encodings, which look alike.
  const name = given.normalize('NFC')
  if (name === '') scanner.fail('the name in quotes is empty', start)
  const own = colon < 0 ? namespace : bare.slice(0, colon)
  if (!NAMESPACE.test(own)) scanner.fail(`${quoted(own)} is no namespace: a-z 0-9 _ . - are`, start)
  return `${own}:${PATH.test(name) ? name : printed(name, scanner, start)}`
}

function itemId(text: string, namespace: string, scanner: ItemScanner, start: number): string {
  const colon = text.indexOf(':')
  const [own, path] = colon < 0 ? [namespace, text] : [text.slice(0, colon), text.slice(colon + 1)]
  if (NAMESPACE.test(own) && PATH.test(path)) return `${own}:${path}`
  if (NAMESPACE.test(own) && PATH_WITH_CAPITALS.test(path)) return `${own}:"${path}"`
  if (text === '') scanner.fail('an item id expected, like minecraft:diamond', start)
  const shown = JSON.stringify(text.length > 64 ? `${text.slice(0, 64)}…` : text)
  return scanner.fail(
    `item id ${shown} has characters other than letters, digits and _ . - /, an empty part, or capitals in its namespace. ` +
      'Write the name of another game in quotes, like rust:"Metal Pipe"',
    start,
  )
}

function printed(name: string, scanner: ItemScanner, start: number): string {
  try {
    return quoted(name)
  } catch (error) {
    return scanner.fail((error as Error).message, start)
  }
}

/** Returns the canonical form of an id. @throws InvalidArgumentError */
export function canonicalItemId(text: unknown, namespace: string): string {
  if (typeof text !== 'string') throw new InvalidArgumentError('item id: text expected')
  if (PLAIN_ITEM_ID.test(text)) return text
  const scanner = new ItemScanner(text)
  const id = readItemId(scanner, namespace)
  if (scanner.offset < text.length) scanner.fail('text after the end of the id')
  return id
}

/** Whether the id in a key has characters that Unicode also encodes in another way. Only a quoted id can. */
export function hasOtherEncoding(key: string): boolean {
  const id = QUOTED_ID.exec(key)?.[0]
  return id !== undefined && (id !== id.normalize('NFC') || id !== id.normalize('NFD'))
}

/** Drops the quotes that a canonical id has only because of its capitals, to spell the id as its game does. */
export function unquotedItemId(id: string): string {
  return id.replace(/^([^"]*)"([A-Za-z0-9_./-]+)"$/, '$1$2')
}

/** Returns the offset in a key at which the item's data or hash begins, or the key's length if it has neither. */
export function endOfItemId(key: string): number {
  if (definitionHash(key) !== undefined) return key.length - LARGE_KEY_ENDING
  const brace = key.indexOf('{')
  if (brace < 0) return key.length
  const quote = key.indexOf('"')
  if (quote < 0 || quote > brace) return brace
  const scanner = new ItemScanner(key, quote)
  scanner.string()
  return scanner.offset
}

/**
 * Whether an id matches a pattern with `*`. Each literal part is matched at its leftmost position,
 * which is linear, whereas a regular expression could backtrack.
 */
export function matchesIdPattern(pattern: string, id: string): boolean {
  const parts = pattern.split('*')
  const first = parts[0]!
  const last = parts[parts.length - 1]!
  if (id.length < first.length + last.length || !id.startsWith(first) || !id.endsWith(last)) return false
  let at = first.length
  for (const part of parts.slice(1, -1)) {
    const found = id.indexOf(part, at)
    if (found < 0) return false
    at = found + part.length
  }
  return at <= id.length - last.length
}
