import { InvalidArgumentError } from '../errors.js'
import { type ItemCompound, ItemNumber, type ItemValue } from './item-value.js'
import { valueOfWord } from './number-text.js'
import { quoted, readEscape } from './quoted-text.js'
import { applyOperation } from './snbt-operations.js'

/** The deepest nesting of lists and compounds, which is also the game's limit. */
export const MAX_ITEM_DEPTH = 512

const SPACE = ' \t\r\n'
const WORD = /[A-Za-z0-9._+-]*/y
const PLAIN_TEXT = { '"': /[^"\\]*/y, "'": /[^'\\]*/y }

const LIST_INDEX = /\d+:/y
const ELIDED_BYTES = /\[\d+ bytes\]/y
const ARRAY_START = /^\[[A-Za-z];/

const ARRAYS = {
  B: { type: 'byte', from: (values: bigint[]) => Int8Array.from(values, Number) },
  I: { type: 'int', from: (values: bigint[]) => Int32Array.from(values, Number) },
  L: { type: 'long', from: (values: bigint[]) => BigInt64Array.from(values) },
} as const

/** A recursive descent parser for SNBT, the text form of the game's data. Errors give the offset, counted from 0. */
export class ItemScanner {
  constructor(
    readonly text: string,
    public offset = 0,
  ) {}

  /** @throws InvalidArgumentError, always */
  fail(reason: string, offset = this.offset): never {
    throw new InvalidArgumentError(`item, character ${offset}: ${reason}`)
  }

  skipSpace(): void {
    while (SPACE.includes(this.text[this.offset] ?? 'end')) this.offset += 1
  }

  accept(character: string): boolean {
    this.skipSpace()
    if (this.text[this.offset] !== character) return false
    this.offset += 1
    return true
  }

  require(character: string, after: string): void {
    if (this.accept(character)) return
    const found =
      this.offset < this.text.length ? `found ${quotedStart(this.text, this.offset)}` : 'the text ends'
    this.fail(`'${character}' expected ${after}, ${found}`)
  }

  /** Requires the comma between two elements of the list or compound that began at `start`. */
  requireNext(end: string, what: string, start: number): void {
    if (!this.accept(',')) this.require(',', `or '${end}' in the ${what} from character ${start}`)
  }

  /** Consumes and returns the match of a sticky pattern, or '' if it does not match here. */
  take(pattern: RegExp): string {
    pattern.lastIndex = this.offset
    const token = pattern.exec(this.text)?.[0] ?? ''
    this.offset += token.length
    return token
  }

  /** Reads a value of any type. `depth` is its nesting level, where the item's data as a whole has level 1. */
  value(depth: number): ItemValue {
    this.skipSpace()
    const start = this.offset
    switch (this.text[start]) {
      case '"':
      case "'":
        return this.string()
      case '{':
        return this.compound(depth)
      case '[':
        return ARRAY_START.test(this.text.slice(start, start + 3)) ? this.array() : this.list(depth)
    }
    const word = this.take(WORD)
    if (word === '') this.fail('a value expected')
    if (this.text[this.offset] === '(') return this.operation(word, start, depth)
    return this.explained(start, () => valueOfWord(word))
  }

  /** Reads the argument of `bool(…)` or `uuid(…)`, which the game has had since 1.21.5. */
  private operation(name: string, start: number, depth: number): ItemValue {
    this.requireDepth(depth)
    this.offset += 1
    const argument = this.value(depth + 1)
    this.accept(',')
    this.require(')', `after the argument of ${name.slice(0, 64)}`)
    return this.explained(start, () => applyOperation(name, argument))
  }

  compound(depth: number): ItemCompound {
    this.requireDepth(depth)
    const start = this.offset
    this.require('{', 'before a compound')
    // Without a prototype, `__proto__` is a name like any other.
    const compound: Record<string, ItemValue> = Object.create(null)
    while (!this.accept('}')) {
      const at = this.offset
      const name = this.name()
      if (name in compound) this.fail(`the name ${quoted(name)} appears twice`, at)
      this.require(':', 'after a name')
      compound[name] = this.value(depth + 1)
      if (this.accept('}')) break
      this.requireNext('}', 'compound', start)
    }
    return compound
  }

  private name(): string {
    this.skipSpace()
    const first = this.text[this.offset]
    if (first === '"' || first === "'") return this.string()
    const name = this.take(WORD)
    if (name === '') this.fail('a name expected')
    return name
  }

  private list(depth: number): readonly ItemValue[] {
    this.requireDepth(depth)
    const start = this.offset
    if (this.take(ELIDED_BYTES) !== '')
      this.fail('up to 1.11 the game prints only the length of a byte array; use itemFromNbt', start)
    this.require('[', 'before a list')
    const values: ItemValue[] = []
    while (!this.accept(']')) {
      this.skipIndex(values.length)
      values.push(this.value(depth + 1))
      if (this.accept(']')) break
      this.requireNext(']', 'list', start)
    }
    return values
  }

  /** Up to 1.11 the game prints each element of a list with its index: `[0:"a",1:"b"]`. */
  private skipIndex(expected: number): void {
    const start = this.offset
    const index = this.take(LIST_INDEX)
    if (index !== '' && index !== `${expected}:`) this.fail(`the index ${expected} expected`, start)
  }

  private array(): ItemValue {
    const start = this.offset
    const letter = this.text[start + 1]!
    if (!Object.hasOwn(ARRAYS, letter))
      this.fail(`an array begins with [B; [I; or [L; and not with [${letter};`)
    const { type, from } = ARRAYS[letter as keyof typeof ARRAYS]
    this.offset += 3
    const values: bigint[] = []
    while (!this.accept(']')) {
      values.push(this.element(type))
      if (this.accept(']')) break
      this.requireNext(']', 'array', start)
    }
    return from(values)
  }

  /** Reads an element of an array, which may omit its suffix or have that of another integer type. */
  private element(type: 'byte' | 'int' | 'long'): bigint {
    this.skipSpace()
    const start = this.offset
    const word = this.take(WORD)
    if (word === '') this.fail(`a ${type} expected`)
    return this.explained(start, () => {
      const value = valueOfWord(word, type)
      const number = value instanceof ItemNumber ? value.value : value
      const isWhole = typeof number === 'boolean' || typeof number === 'bigint' || Number.isInteger(number)
      const isFraction = value instanceof ItemNumber && (value.type === 'float' || value.type === 'double')
      if (!isWhole || isFraction) throw new InvalidArgumentError(`${word} is no ${type}`)
      return BigInt(new ItemNumber(type, BigInt(number as number | bigint | boolean)).value)
    })
  }

  /** Reads a string in single or double quotes. */
  string(): string {
    const start = this.offset
    const quote = this.text[start] as '"' | "'"
    this.offset += 1
    let value = this.take(PLAIN_TEXT[quote])
    while (this.text[this.offset] !== quote) {
      if (this.offset >= this.text.length) this.fail('a text without its closing quote', start)
      const { character, next } = this.explained(this.offset, () => readEscape(this.text, this.offset + 1))
      this.offset = next
      value += character + this.take(PLAIN_TEXT[quote])
    }
    this.offset += 1
    return value
  }

  /** Runs `read`, and adds the offset to any error that it throws. */
  private explained<T>(start: number, read: () => T): T {
    try {
      return read()
    } catch (error) {
      return this.fail((error as Error).message, start)
    }
  }

  private requireDepth(depth: number): void {
    if (depth > MAX_ITEM_DEPTH) this.fail(`nested deeper than ${MAX_ITEM_DEPTH}`)
  }
}

function quotedStart(text: string, offset: number): string {
  return JSON.stringify(text.slice(offset, offset + 12))
}
