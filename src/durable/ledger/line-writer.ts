import { crc32 } from 'node:zlib'

const QUOTE = 0x22
const ZERO = 0x30
const BACKSLASH = 0x5c
const FIRST_PRINTABLE = 0x20
const LAST_PRINTABLE = 0x7e
/** A field's quotes and punctuation, or the longest number. */
const FIELD_BYTES = 32

/**
 * Writes lines of JSON, each with its checksum, straight into bytes. The result equals that of `JSON.stringify`, which
 * would allocate an object and three strings for every operation of a game. Names must be printable ASCII.
 */
export class LineWriter {
  private bytes: Buffer
  private length = 0
  private lineStart = 0

  constructor(expectedBytes: number) {
    this.bytes = Buffer.allocUnsafe(expectedBytes)
  }

  /** Adds a field to the line, unless its value is undefined. */
  field(name: string, value: string | number | object | undefined): void {
    if (value === undefined) return
    this.reserve(name.length + FIELD_BYTES)
    this.ascii(this.length === this.lineStart ? '{"' : ',"')
    this.ascii(name)
    this.ascii('":')
    if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) this.digits(value)
    else if (typeof value !== 'string' || !this.plainText(value)) this.json(value)
  }

  endLine(): void {
    this.field('crc', crc32(this.bytes.subarray(this.lineStart, this.length)))
    this.ascii('}\n')
    this.lineStart = this.length
  }

  finish(): Uint8Array {
    return this.bytes.subarray(0, this.length)
  }

  /** Returns false, having written nothing, if the text has a character that needs an escape or several bytes. */
  private plainText(text: string): boolean {
    this.reserve(text.length + FIELD_BYTES)
    const { bytes } = this
    let end = this.length
    bytes[end++] = QUOTE
    for (let position = 0; position < text.length; position++) {
      const unit = text.charCodeAt(position)
      if (unit < FIRST_PRINTABLE || unit > LAST_PRINTABLE || unit === QUOTE || unit === BACKSLASH)
        return false
      bytes[end++] = unit
    }
    bytes[end++] = QUOTE
    this.length = end
    return true
  }

  /** Times and checksums exceed the integers that the engine turns into text quickly. */
  private digits(value: number): void {
    let end = this.length + 1
    for (let limit = 10; limit <= value; limit *= 10) end++
    for (let position = end - 1, rest = value; position >= this.length; position--) {
      const higher = Math.floor(rest / 10)
      this.bytes[position] = ZERO + (rest - 10 * higher)
      rest = higher
    }
    this.length = end
  }

  private json(value: unknown): void {
    const text = JSON.stringify(value)
    this.reserve(Buffer.byteLength(text))
    this.length += this.bytes.write(text, this.length)
  }

  private ascii(text: string): void {
    const { bytes, length } = this
    for (let position = 0; position < text.length; position++)
      bytes[length + position] = text.charCodeAt(position)
    this.length += text.length
  }

  private reserve(bytes: number): void {
    if (this.length + bytes <= this.bytes.length) return
    const larger = Buffer.allocUnsafe(2 * (this.length + bytes))
    this.bytes.copy(larger, 0, 0, this.length)
    this.bytes = larger
  }
}
