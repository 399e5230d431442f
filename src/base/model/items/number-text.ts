import { InvalidArgumentError } from '../errors.js'
import { floatOfText, shortestOfFloat } from './float-text.js'
import { INTEGER_BITS, type IntegerType, ItemNumber, type ItemValue } from './item-value.js'

/** The exclusive bound on the magnitude of an integer. */
const WHOLE_LIMIT = 2n ** 1024n
/** Bounds the cost of parsing a number. The largest integer has 309 digits. */
const MAX_DIGITS = 400
/** The fast path for the most common numbers. */
const SMALL = /^(?:0|[1-9]\d{0,8})$/
/** A sign, digits in base 16, 2 or 10, and a suffix of signedness and type. `0b` alone is the byte 0. */
const WHOLE = /^([+-]?)(0x[\da-f]+|0b[01]+|0|[1-9]\d*)(?:([su]?)([bsil]))?$/i
/** A number with a dot, an exponent or a suffix; without any of these it is an integer. */
const FRACTION = /^(?=.*[.efd])([+-]?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?)([fd]?)$/i
/** Underscores may stand between two digits. */
const DECIMAL_SEPARATORS = /(?<=\d)_+(?=\d)/g
const HEX_SEPARATORS = /(?<=[\da-f])_+(?=[\da-f])/gi
/** How the game prints floats and doubles that are not finite. */
const NOT_FINITE = /^(NaN|-?Infinity)([fd])$/
const NO_NUMBER = /^[+-]?(nan|infinity)[fd]?$/i
const BOOLEAN = /^(?:true|false)$/i
/** Words that usually come from a bug in the program that wrote the text. */
const ABSENT = /^(?:null|undefined)$/i

const INTEGER_TYPES: Readonly<Record<string, IntegerType>> = { b: 'byte', s: 'short', i: 'int', l: 'long' }

/**
 * Interprets an unquoted word by the rules of 1.21.5. Earlier versions read `0x1F` and `1_000` as strings, but they
 * always print strings in quotes. `arrayType` is the element type if the word stands in an array.
 * @throws InvalidArgumentError
 */
export function valueOfWord(word: string, arrayType?: IntegerType): ItemValue {
  if (SMALL.test(word)) return Number(word)
  if (BOOLEAN.test(word)) return word.toLowerCase() === 'true'
  const special = NOT_FINITE.exec(word)
  if (special) return new ItemNumber(special[2] === 'f' ? 'float' : 'double', Number(special[1]))
  if (NO_NUMBER.test(word)) throw new InvalidArgumentError(`${word} is no number; text needs quotes`)
  if (ABSENT.test(word)) throw new InvalidArgumentError(`${word} has no meaning; text needs quotes`)
  if (!/^[\d.+-]/.test(word)) return word
  if (word.length > MAX_DIGITS) throw new InvalidArgumentError(`a number of ${word.length} characters`)
  const compact = word.replace(/x/i.test(word) ? HEX_SEPARATORS : DECIMAL_SEPARATORS, '').toLowerCase()
  const whole = WHOLE.exec(compact)
  if (whole) return wholeNumber(whole, arrayType)
  const fraction = FRACTION.exec(compact)
  if (fraction) return fractionNumber(fraction[1]!, fraction[2]!)
  throw new InvalidArgumentError(
    `${word} is no number; write a number without leading zeros, or put quotes around a text`,
  )
}

function wholeNumber(match: RegExpExecArray, arrayType: IntegerType | undefined): ItemValue {
  const [word, sign, digits = '', signedness, suffix] = match
  const isDecimal = !/^0[xb]/.test(digits)
  let value = sign === '-' ? -BigInt(digits) : BigInt(digits)
  if (isDecimal && suffix === undefined) return Number.isSafeInteger(Number(value)) ? Number(value) : value
  const type = suffix === undefined ? (arrayType ?? 'int') : INTEGER_TYPES[suffix]!
  // Hexadecimal and binary numbers are unsigned by default, so that 0xFFFFFFFF is the int -1.
  if (signedness === 'u' || (!isDecimal && signedness !== 's')) {
    const bits = INTEGER_BITS[type]
    if (BigInt.asUintN(bits, value) !== value)
      throw new InvalidArgumentError(`${word} does not fit an unsigned ${type} of ${bits} bits`)
    value = BigInt.asIntN(bits, value)
  }
  const number = new ItemNumber(type, value)
  return type === 'int' ? number.value : number
}

function fractionNumber(digits: string, suffix: string): ItemValue {
  const type = suffix === 'f' ? 'float' : 'double'
  const value = type === 'float' ? floatOfText(digits) : Number(digits)
  if (!Number.isFinite(value)) throw new InvalidArgumentError(`item ${type}: ${digits} is beyond its range`)
  return type === 'float' || Number.isInteger(value) ? new ItemNumber(type, value) : value
}

/** Prints a plain JavaScript number in canonical form. @throws InvalidArgumentError */
export function printNumber(value: number): string {
  if (Number.isSafeInteger(value)) return String(value === 0 ? 0 : value)
  if (!Number.isFinite(value)) throw new InvalidArgumentError(`${value} is no number that an item can have`)
  if (Number.isInteger(value)) {
    throw new InvalidArgumentError(`${value} is beyond the safe integers: give a bigint, or an ItemNumber`)
  }
  return printDouble(value)
}

/** @throws InvalidArgumentError */
export function printWhole(value: bigint): string {
  if (value >= WHOLE_LIMIT || value <= -WHOLE_LIMIT) {
    throw new InvalidArgumentError('a whole number of more than 1024 bits')
  }
  return value.toString()
}

/**
 * Prints a typed number in canonical form. The bytes 1 and 0 become `true` and `false`, which the game reads as
 * bytes.
 */
export function printTyped({ type, value }: ItemNumber): string {
  switch (type) {
    case 'byte':
      return value === 1 ? 'true' : value === 0 ? 'false' : `${value}b`
    case 'short':
      return `${value}s`
    case 'int':
      return `${value}`
    case 'long':
      return `${value}L`
    case 'float':
      return `${printDouble(value === 0 ? value : shortestOfFloat(Number(value)))}f`
    case 'double':
      return Number.isFinite(value) ? printDouble(Number(value)) : `${value}d`
  }
}

/** Prints the shortest text that reads back as the same double and cannot be taken for an integer. */
function printDouble(value: number): string {
  const text = Object.is(value, -0) ? '-0' : String(value)
  return /[.e]/.test(text) || !Number.isFinite(value) ? text : `${text}.0`
}
