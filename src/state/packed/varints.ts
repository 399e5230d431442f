import { narrowQuantity } from '../model/quantity.js'
import type { Quantity } from '../model/rights.js'

/** A safe integer takes at most this many bytes as a varint. */
const MAX_VARINT_BYTES = 8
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

/** Reads what a `ByteWriter` wrote. It checks nothing, so the bytes must have passed their checksum. */
export class ByteReader {
  at = 0

  constructor(public bytes: Buffer) {}

  uint(): number {
    const { bytes } = this
    let byte = bytes[this.at++]!
    let value = byte & 0x7f
    for (let factor = 0x80; byte >= 0x80; factor *= 0x80) {
      byte = bytes[this.at++]!
      value += (byte & 0x7f) * factor
    }
    return value
  }

  text(): string {
    const size = this.uint()
    this.at += size
    return this.bytes.toString('utf8', this.at - size, this.at)
  }

  quantity(): Quantity {
    const value = this.uint()
    return value > 0 ? value - 1 : narrowQuantity(BigInt(this.text()))
  }

  list<Item>(read: () => Item): Item[] {
    const items: Item[] = []
    for (let left = this.uint(); left > 0; left--) items.push(read())
    return items
  }
}
