import { CHUNK_BITS, CHUNK_MASK, CHUNK_ROWS, lastChunkOf, nextCapacity, rowsOfLastChunk } from './chunks.js'
import type { Float64Rows, Int32Rows } from './column.js'
import type { Shrinkable } from './free-rows.js'

const FLOAT_BYTES = Float64Array.BYTES_PER_ELEMENT
const INT_BYTES = Int32Array.BYTES_PER_ELEMENT

/**
 * A shared, read-only chunk that stands in for released rows, so that a stale reference sees a free row. All fields
 * are 0, except for some int32 fields that are -1.
 */
export class GoneRows {
  private chunk: { readonly floats: Float64Array; readonly ints: Int32Array } | undefined

  /** `offsets` are the byte offsets of the fields that read as -1. */
  constructor(
    private readonly rowBytes: number,
    private readonly offsets: readonly number[],
  ) {}

  get numbers(): { readonly floats: Float64Array; readonly ints: Int32Array } {
    if (this.chunk) return this.chunk
    const bytes = new ArrayBuffer(CHUNK_ROWS * this.rowBytes)
    const ints = new Int32Array(bytes)
    for (const offset of this.offsets)
      for (let at = offset / INT_BYTES; at < ints.length; at += this.rowBytes / INT_BYTES) ints[at] = -1
    this.chunk = { floats: new Float64Array(bytes), ints }
    return this.chunk
  }
}

/**
 * Stores fields that are used together side by side, so that random access to a row costs one cache miss rather than
 * one per column. Fields that are scanned sequentially or are nearly always 0 belong in a column of their own.
 */
export class RowBlock<Row extends number = number> implements Shrinkable {
  /** Two views of each chunk, as float64 and as int32. */
  readonly floats: Float64Array[] = []
  readonly ints: Int32Array[] = []
  private rows = 0
  private capacity = 0

  /** `rowBytes` is a multiple of 8; the fields must lie side by side without overlapping. */
  constructor(
    readonly rowBytes: number,
    private readonly gone = new GoneRows(rowBytes, []),
  ) {}

  get length(): number {
    return this.rows
  }

  /** Adds a row of zeros. */
  push(): Row {
    const row = this.rows++ as Row
    if (row === this.capacity) this.grow()
    return row
  }

  private grow(): void {
    this.capacity = nextCapacity(this.capacity)
    const position = lastChunkOf(this.capacity)
    // Only the first chunk has contents to copy. A later chunk may be replacing a released one.
    const before = position === 0 ? this.ints[0] : undefined
    const chunk = new ArrayBuffer(rowsOfLastChunk(this.capacity) * this.rowBytes)
    this.floats[position] = new Float64Array(chunk)
    this.ints[position] = new Int32Array(chunk)
    if (before !== undefined) this.ints[position].set(before)
  }

  truncate(length: number): void {
    const { floats, ints } = this.gone.numbers
    this.floats.fill(floats, length >>> CHUNK_BITS)
    this.ints.fill(ints, length >>> CHUNK_BITS)
    this.rows = length
    this.capacity = length
  }

  float64(offsetBytes: number): Float64Field<Row> {
    return new Float64Field(this.floats, this.rowBytes / FLOAT_BYTES, offsetBytes / FLOAT_BYTES)
  }

  int32<Value extends number = number>(offsetBytes: number): Int32Field<Row, Value> {
    return new Int32Field(this, this.ints, this.rowBytes / INT_BYTES, offsetBytes / INT_BYTES)
  }
}

/** One float64 of each row. */
export class Float64Field<Row extends number = number> implements Float64Rows<Row> {
  constructor(
    private readonly chunks: readonly Float64Array[],
    private readonly stride: number,
    private readonly offset: number,
  ) {}

  get(row: Row): number {
    return this.chunks[row >>> CHUNK_BITS]![(row & CHUNK_MASK) * this.stride + this.offset]!
  }

  set(row: Row, value: number): void {
    this.chunks[row >>> CHUNK_BITS]![(row & CHUNK_MASK) * this.stride + this.offset] = value
  }
}

/** One signed 32-bit integer of each row. */
export class Int32Field<Row extends number = number, Value extends number = number>
  implements Int32Rows<Row, Value>
{
  constructor(
    private readonly block: RowBlock<Row>,
    private readonly chunks: readonly Int32Array[],
    private readonly stride: number,
    private readonly offset: number,
  ) {}

  get length(): number {
    return this.block.length
  }

  get(row: Row): Value {
    return this.chunks[row >>> CHUNK_BITS]![(row & CHUNK_MASK) * this.stride + this.offset]! as Value
  }

  set(row: Row, value: Value): void {
    this.chunks[row >>> CHUNK_BITS]![(row & CHUNK_MASK) * this.stride + this.offset] = value
  }
}
