import { FrameError } from '../../base/model/errors.js'
import { narrowQuantity } from '../model/quantity.js'
import type { Quantity } from '../model/rights.js'

/** A safe integer takes at most this many bytes as a varint. */
const MAX_VARINT_BYTES = 8
/** Far more digits than a quantity has, and few enough to be parsed at once. */
const DECIMAL = /^-?\d{1,1000}$/
/** Below this length, a loop copies faster than a call into the runtime. */
const SHORT_COPY_BYTES = 48

/** Appends LEB128 varints, texts and quantities to a buffer that grows. */
export class ByteWriter {
  bytes: Buffer
  length = 0

  constructor(capacity = 256) {
    this.bytes = Buffer.allocUnsafeSlow(capacity)
  }

  /** A view of what has been written, valid until the writer is cleared. */
  get written(): Buffer {
    return this.bytes.subarray(0, this.length)
  }

  clear(): void {
    this.length = 0
  }

  uint(value: number): void {
    this.reserve(MAX_VARINT_BYTES)
    const { bytes } = this
    let at = this.length
    let rest = value
    // A shift is much cheaper than a division, but works only on 32 bits.
    for (; rest > 0x7fff_ffff; rest = Math.floor(rest / 0x80)) bytes[at++] = (rest & 0x7f) | 0x80
    for (; rest >= 0x80; rest >>= 7) bytes[at++] = (rest & 0x7f) | 0x80
    bytes[at] = rest
    this.length = at + 1
  }

  text(value: string): void {
    const size = Buffer.byteLength(value)
    this.uint(size)
    this.reserve(size)
    this.length += this.bytes.write(value, this.length)
  }

  /** Writes the amount plus 1, or else 0 and the decimal digits of an amount that is negative or very large. */
  quantity(value: Quantity): void {
    if (typeof value === 'number' && value >= 0 && value < Number.MAX_SAFE_INTEGER) {
      this.uint(value + 1)
      return
    }
    this.uint(0)
    this.text(value.toString())
  }

  copy(source: Buffer, start = 0, end = source.length): void {
    this.reserve(end - start)
    const { bytes, length } = this
    if (end - start > SHORT_COPY_BYTES) source.copy(bytes, length, start, end)
    else for (let from = start, to = length; from < end; ) bytes[to++] = source[from++]!
    this.length = length + end - start
  }

  private reserve(size: number): void {
    if (this.length + size <= this.bytes.length) return
    const larger = Buffer.allocUnsafeSlow(Math.max(2 * this.bytes.length, this.length + size))
    this.bytes.copy(larger, 0, 0, this.length)
    this.bytes = larger
  }
}

/**
 * Reads what a `ByteWriter` wrote. Malformed bytes make it neither hang nor take much memory, but `uint` may return any number
 * or move beyond the end. Bytes from another server must therefore pass a `StackCheck`. @throws FrameError
 */
export class ByteReader {
  at = 0

  constructor(public bytes: Buffer) {}

  uint(): number {
    const { bytes } = this
    let { at } = this
    let byte = bytes[at++]!
    let value = byte & 0x7f
    // A shift is much cheaper than a multiplication, but works only for the first four bytes.
    for (let shift = 7; byte >= 0x80 && shift < 28; shift += 7) {
      byte = bytes[at++]!
      value |= (byte & 0x7f) << shift
    }
    for (let factor = 2 ** 28; byte >= 0x80; factor *= 0x80) {
      byte = bytes[at++]!
      value += (byte & 0x7f) * factor
    }
    this.at = at
    return value
  }

  text(): string {
    const size = this.length()
    this.at += size
    return this.bytes.toString('utf8', this.at - size, this.at)
  }

  quantity(): Quantity {
    const value = this.uint()
    if (value !== 0) return value - 1
    const digits = this.text()
    if (!DECIMAL.test(digits)) throw new FrameError('a quantity is not a number')
    return narrowQuantity(BigInt(digits))
  }

  list<Item>(read: () => Item): Item[] {
    const items: Item[] = []
    for (let left = this.length(); left > 0; left--) items.push(read())
    return items
  }

  /** Reads the length of something that follows, whose parts take at least a byte each. */
  private length(): number {
    const length = this.uint()
    if (this.at + length <= this.bytes.length) return length
    throw new FrameError('a text or a list is cut short')
  }
}
