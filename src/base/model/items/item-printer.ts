import { InvalidArgumentError } from '../errors.js'
import { MAX_ITEM_DEPTH } from './item-scanner.js'
import { type ItemCompound, ItemNumber, type ItemValue } from './item-value.js'
import { printNumber, printTyped, printWhole } from './number-text.js'
import { quoted } from './quoted-text.js'

/**
 * The longest item text that is read or written, in UTF-16 units. It allows for notations that are longer than the
 * canonical text, which `MAX_ITEM_BYTES` bounds.
 */
export const MAX_ITEM_TEXT_LENGTH = 524_288

const BARE_NAME = /^[A-Za-z_][A-Za-z0-9_.-]*$/

/** The spelling of strings and numbers, in which keys and the game's text differ. */
export interface ItemStyle {
  readonly string: (value: string) => string
  readonly number: (value: ItemNumber) => string
}

const CANONICAL: ItemStyle = { string: quoted, number: printTyped }

/**
 * Prints the canonical text of a compound, without spaces and with names sorted by UTF-16 code unit.
 * @throws InvalidArgumentError that names the path to the bad value, like `lore[2].text`
 */
export function printCompound(compound: ItemCompound): string {
  const printer = new Printer(CANONICAL)
  printer.compound(compound, 1)
  return printer.text
}

/** Prints any value in the given style. @throws InvalidArgumentError */
export function printValue(value: ItemValue, style: ItemStyle, depth = 1): string {
  const printer = new Printer(style)
  printer.value(value, depth)
  return printer.text
}

class Printer {
  text = ''
  /** The names and indexes that lead to the current value, for error messages. */
  private readonly path: (string | number)[] = []

  constructor(private readonly style: ItemStyle) {}

  private fail(reason: string): never {
    const path = this.path.map((part) => (typeof part === 'number' ? `[${part}]` : `.${part}`)).join('')
    const place = path.length > 200 ? `${path.slice(0, 200)}…` : path
    throw new InvalidArgumentError(
      `item data${place === '' ? '' : ` at ${place.replace(/^\./, '')}`}: ${reason}`,
    )
  }

  /** Stops at the bound, so that a huge or cyclic value costs no more than a long text. */
  private write(part: string): void {
    if (this.text.length + part.length > MAX_ITEM_TEXT_LENGTH) this.fail(TOO_LONG)
    this.text += part
  }

  compound(value: ItemCompound, depth: number): void {
    if (typeof value !== 'object' || value === null) this.fail('an object expected')
    const prototype = Object.getPrototypeOf(value)
    if (prototype !== null && prototype !== Object.prototype) this.fail('a plain object expected')
    if (depth > MAX_ITEM_DEPTH) this.fail(`nested deeper than ${MAX_ITEM_DEPTH}`)
    const names = Object.keys(value)
    if (names.length > MAX_ITEM_TEXT_LENGTH) this.fail(TOO_LONG)
    this.write('{')
    names.sort(byCodeUnit).forEach((name, position) => {
      if (position > 0) this.write(',')
      this.path.push(name)
      this.write(BARE_NAME.test(name) ? name : this.printed(this.style.string, name))
      this.write(':')
      this.value(value[name], depth + 1)
      this.path.pop()
    })
    this.write('}')
  }

  value(value: unknown, depth: number): void {
    if (typeof value === 'string') this.write(this.printed(this.style.string, value))
    else if (typeof value === 'boolean') this.write(String(value))
    else if (typeof value === 'number') this.write(this.number(value))
    else if (typeof value === 'bigint') this.write(this.printed(printWhole, value))
    else if (value instanceof ItemNumber) this.write(this.style.number(value))
    else if (value instanceof Int8Array) this.array('B', value, 'b')
    else if (value instanceof Int32Array) this.array('I', value, '')
    else if (value instanceof BigInt64Array) this.array('L', value, 'L')
    else if (Array.isArray(value)) this.list(value, depth)
    else if (typeof value === 'object' && value !== null) this.compound(value as ItemCompound, depth)
    else this.fail(`${value === null ? 'null' : `a value of type ${typeof value}`} is no item data`)
  }

  private number(value: number): string {
    // A number with a fraction is a double, whose spelling depends on the style.
    if (Number.isInteger(value) || !Number.isFinite(value)) return this.printed(printNumber, value)
    return this.style.number(new ItemNumber('double', value))
  }

  private list(values: readonly unknown[], depth: number): void {
    if (depth > MAX_ITEM_DEPTH) this.fail(`nested deeper than ${MAX_ITEM_DEPTH}`)
    this.write('[')
    for (let position = 0; position < values.length; position++) {
      if (position > 0) this.write(',')
      this.path.push(position)
      this.value(values[position], depth + 1)
      this.path.pop()
    }
    this.write(']')
  }

  private array(letter: string, values: Int8Array | Int32Array | BigInt64Array, suffix: string): void {
    if (values.length > MAX_ITEM_TEXT_LENGTH) this.fail(TOO_LONG)
    const texts = Array.from(values as ArrayLike<number | bigint>, (value) => `${value}${suffix}`)
    this.write(`[${letter};${texts.join(',')}]`)
  }

  private printed<T>(print: (value: T) => string, value: T): string {
    if (typeof value === 'string' && value.length > MAX_ITEM_TEXT_LENGTH) this.fail(TOO_LONG)
    try {
      return print(value)
    } catch (error) {
      return this.fail((error as Error).message)
    }
  }
}

const TOO_LONG = `longer than ${MAX_ITEM_TEXT_LENGTH} characters`

function byCodeUnit(left: string, right: string): number {
  return left < right ? -1 : left > right ? 1 : 0
}
