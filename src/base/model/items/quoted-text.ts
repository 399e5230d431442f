import { InvalidArgumentError } from '../errors.js'

/** Control characters and line separators that JSON leaves as they are. */
const UNESCAPED_CONTROLS = /[\u007f-\u009f\u2028\u2029]/g
const LONE_SURROGATE = /[\ud800-\udfff]/u

/** Matches strings of printable ASCII that need no escapes. */
const PLAIN = /^[ !#-[\]-~]*$/

const ESCAPES: Readonly<Record<string, string>> = {
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  s: ' ',
  '\\': '\\',
  '/': '/',
  '"': '"',
  "'": "'",
}
/** The number of hexadecimal digits after each escape letter. */
const HEX: Readonly<Record<string, number>> = { x: 2, u: 4, U: 8 }

/** Prints a string in canonical form: in double quotes, with JSON's escapes. @throws InvalidArgumentError */
export function quoted(value: string): string {
  if (PLAIN.test(value)) return `"${value}"`
  if (LONE_SURROGATE.test(value))
    throw new InvalidArgumentError('a text with half a character (lone surrogate)')
  const escaped = (character: string) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
  return JSON.stringify(value).replace(UNESCAPED_CONTROLS, escaped)
}

/** Decodes the escape whose letter is at offset `at`. Returns its character and the offset after it. */
export function readEscape(text: string, at: number): { readonly character: string; readonly next: number } {
  const letter = text[at] ?? ''
  const character = Object.hasOwn(ESCAPES, letter) ? ESCAPES[letter] : undefined
  if (character !== undefined) return { character, next: at + 1 }
  if (letter === 'N')
    throw new InvalidArgumentError('\\N{name} is not read; write the character itself, or \\u and its number')
  const digits = Object.hasOwn(HEX, letter) ? HEX[letter]! : 0
  const hex = text.slice(at + 1, at + 1 + digits)
  if (digits === 0 || hex.length < digits || !/^[0-9a-f]+$/i.test(hex)) {
    throw new InvalidArgumentError(`unknown escape \\${text.slice(at, at + 1 + digits)}`)
  }
  const code = Number.parseInt(hex, 16)
  if (code > 0x10ffff) throw new InvalidArgumentError(`no character has the number ${hex}`)
  // A surrogate pair may be written as two escapes.
  return {
    character: digits === 4 ? String.fromCharCode(code) : String.fromCodePoint(code),
    next: at + 1 + digits,
  }
}
