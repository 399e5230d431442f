import { InvalidArgumentError } from '../errors.js'
import { ItemScanner } from './item-scanner.js'
import { definitionHash, LARGE_KEY_ENDING } from './large-item.js'
import { quoted } from './quoted-text.js'

/** What an id without a namespace belongs to, unless the node's options say otherwise. */
export const DEFAULT_NAMESPACE = 'minecraft'

/** An id that is canonical as it is, and so a key. */
export const PLAIN_ITEM_ID = /^[a-z0-9_.-]+:[a-z0-9_./-]+$/
const NAMESPACE = /^[a-z0-9_.-]+$/
const PATH = /^[a-z0-9_./-]+$/
const PATH_WITH_CAPITALS = /^[A-Za-z0-9_./-]+$/
/** Characters up to the data of an item. */
const BARE = /[^"{[]*/y

/**
 * Reads an id: `minecraft:stone`, `stone`, or with the name of another game in quotes, `rust:"Metal Pipe;2"`. Returns
 * its one form, with a namespace, and with quotes only where they are needed.
 * @throws InvalidArgumentError
 */
export function readItemId(scanner: ItemScanner, namespace: string): string {
  const start = scanner.offset
  const bare = scanner.take(BARE)
  if (scanner.text[scanner.offset] !== '"') return itemId(bare, namespace, scanner, start)
  const colon = bare.indexOf(':')
  if (bare !== '' && colon !== bare.length - 1) scanner.fail("':' expected before the quotes of an id")
  const name = scanner.string()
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

/** The one form of an id. @throws InvalidArgumentError */
export function canonicalItemId(text: unknown, namespace: string): string {
  if (typeof text !== 'string') throw new InvalidArgumentError('item id: text expected')
  if (PLAIN_ITEM_ID.test(text)) return text
  const scanner = new ItemScanner(text)
  const id = readItemId(scanner, namespace)
  if (scanner.offset < text.length) scanner.fail('text after the end of the id')
  return id
}

/** Drops the quotes that a canonical id has only because of its capitals, to spell the id as its game does. */
export function unquotedItemId(id: string): string {
  return id.replace(/^([^"]*)"([A-Za-z0-9_./-]+)"$/, '$1$2')
}

/** Where the data of an item, or its hash, begins in its key; the length of the key when it has none. */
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
