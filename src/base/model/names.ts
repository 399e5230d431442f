import { InvalidArgumentError } from './errors.js'

/** Longest storage id, in bytes of UTF-8; so it never has more UTF-16 units. */
export const MAX_STORAGE_ID_LENGTH = 256
/** Longest world id, in bytes of UTF-8. A server names all its worlds in one cell. */
export const MAX_WORLD_ID_LENGTH = 128

/** Matches most names, which then need no further checks. */
const PLAIN = /^[A-Za-z0-9][A-Za-z0-9_.:/-]*$/
/** Characters that would break a line or end a string wherever a name is displayed or logged. */
const BREAKING = /[\p{Cc}\p{Zl}\p{Zp}]/u
const LONE_SURROGATE = /\p{Surrogate}/u
const VISIBLE = /[^\p{Z}\p{Cf}\p{Default_Ignorable_Code_Point}]/u

/**
 * Validates a storage id, which may be any name that games and players use: `New World`, `Bob's chest`, `.steve`,
 * `世界`. Returns it in Unicode normal form C, because accented letters can be encoded in two ways.
 * @throws InvalidArgumentError
 */
export function checkStorageId(value: unknown): string {
  return checkName(value, MAX_STORAGE_ID_LENGTH, 'storage id')
}

/** The id of a world, under the rules of `checkStorageId`. @throws InvalidArgumentError */
export function checkWorldId(value: unknown): string {
  return checkName(value, MAX_WORLD_ID_LENGTH, 'world id')
}

/** The id of a player, under the same rules: a UUID or a name. @throws InvalidArgumentError */
export function checkPlayerId(value: unknown): string {
  return checkName(value, MAX_WORLD_ID_LENGTH, 'player id')
}

function checkName(value: unknown, maxBytes: number, what: string): string {
  if (typeof value !== 'string') throw new InvalidArgumentError(`${what}: text expected, got ${typeof value}`)
  if (value.length <= maxBytes && PLAIN.test(value)) return value
  const refuse = (reason: string): never => {
    const shown = JSON.stringify(value.length > 64 ? `${value.slice(0, 64)}…` : value)
    throw new InvalidArgumentError(`${what} ${shown} ${reason}`)
  }
  if (value === '') refuse('is empty')
  if (value.length > maxBytes) refuse(`has ${value.length} characters, at most ${maxBytes} bytes`)
  if (LONE_SURROGATE.test(value)) refuse('has half a character (a lone surrogate)')
  if (BREAKING.test(value)) refuse('has a control character or a line break: leave it out')
  if (!VISIBLE.test(value)) refuse('has no visible character')
  if (value === '.' || value === '..') refuse('would be a directory in a URL path: add another character')
  const name = value.normalize('NFC')
  const bytes = utf8Length(name)
  return bytes > maxBytes ? refuse(`has ${bytes} bytes as UTF-8, at most ${maxBytes}`) : name
}

function utf8Length(text: string): number {
  let bytes = 0
  for (const character of text) {
    const code = character.codePointAt(0)!
    bytes += code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4
  }
  return bytes
}
