import { addQuantities, narrowQuantity } from '../model/quantity.js'
import { CHUNK_BITS, CHUNK_MASK, CHUNK_ROWS, lastChunkOf, nextCapacity, rowsOfLastChunk } from './chunks.js'
import type { Shrinkable } from './free-rows.js'

/** Float64 values indexed by row, whatever their layout. The `Row` type keeps rows of different tables apart. */
export interface Float64Rows<Row extends number = number> {
  get(row: Row): number
  set(row: Row, value: number): void
}

/** Signed 32-bit integers indexed by row. */
export interface Int32Rows<Row extends number = number, Value extends number = number> {
  get(row: Row): Value
  set(row: Row, value: Value): void
}

/**
 * A growable column of float64 numbers, indexed by row. Rows must be pushed before they are set. A chunk in
 * which all is 0 takes no memory: many counters are never withdrawn from.
 */
export class Float64Column<Row extends number = number> implements Float64Rows<Row>, Shrinkable {
  private readonly chunks: (Float64Array | undefined)[] = []
  private capacity = 0
  length = 0

  push(value: number): Row {
    const row = this.length++ as Row
    if (row === this.capacity) this.grow()
    this.set(row, value)
    return row
  }

  get(row: Row): number {
    const chunk = this.chunks[row >>> CHUNK_BITS]
    return chunk === undefined ? 0 : chunk[row & CHUNK_MASK]!
  }

  set(row: Row, value: number): void {
    const chunk = this.chunks[row >>> CHUNK_BITS]
    if (chunk !== undefined) chunk[row & CHUNK_MASK] = value
    else if (value !== 0) this.allocate(row >>> CHUNK_BITS)[row & CHUNK_MASK] = value
  }

  /** Releases the rows from `length` on, which then read as 0. */
  truncate(length: number): void {
    this.chunks.fill(undefined, length >>> CHUNK_BITS)
    this.length = length
    this.capacity = length
  }

  private allocate(position: number): Float64Array {
    const chunk = new Float64Array(rowsOfLastChunk(this.capacity))
    this.chunks[position] = chunk
    return chunk
  }

  private grow(): void {
    this.capacity = nextCapacity(this.capacity)
    const position = lastChunkOf(this.capacity)
    const before = this.chunks[position]
    if (before === undefined) this.chunks[position] = undefined
    else this.allocate(position).set(before)
  }
}

/** A shared, read-only chunk of zeros that stands in for released chunks. */
let zeros: Int32Array | undefined

/** A growable column of signed 32-bit integers, indexed by row. */
export class Int32Column<Row extends number = number, Value extends number = number>
  implements Int32Rows<Row, Value>, Shrinkable
{
  private readonly chunks: Int32Array[] = []
  private capacity = 0
  length = 0

  push(value: Value): Row {
    const row = this.length++ as Row
    if (row === this.capacity) this.grow()
    this.chunks[row >>> CHUNK_BITS]![row & CHUNK_MASK] = value
    return row
  }

  get(row: Row): Value {
    return this.chunks[row >>> CHUNK_BITS]![row & CHUNK_MASK]! as Value
  }

  set(row: Row, value: Value): void {
    this.chunks[row >>> CHUNK_BITS]![row & CHUNK_MASK] = value
  }

  /** Releases the rows from `length` on, which then read as 0. */
  truncate(length: number): void {
    zeros ??= new Int32Array(CHUNK_ROWS)
    this.chunks.fill(zeros, length >>> CHUNK_BITS)
    this.length = length
    this.capacity = length
  }

  private grow(): void {
    this.capacity = nextCapacity(this.capacity)
    const position = lastChunkOf(this.capacity)
    const chunk = new Int32Array(rowsOfLastChunk(this.capacity))
    chunk.set(this.chunks[position] ?? [])
    this.chunks[position] = chunk
  }
}

/**
 * Exact integers of any size, indexed by row. Safe integers are stored as float64. Larger values are kept as bigints
 * in a map, and their row holds NaN.
 */
export class Quantities<Row extends number = number> {
  /** The amounts beyond 2^53. Each is removed with its row, or when the amount is small again. */
  private readonly large = new Map<Row, bigint>()

  constructor(private readonly small: Float64Rows<Row>) {}

  /** A number when it is a safe integer, else a bigint. */
  get(row: Row): number | bigint {
    const value = this.small.get(row)
    return Number.isNaN(value) ? this.large.get(row)! : value
  }

  set(row: Row, value: number | bigint): void {
    const narrow = narrowQuantity(value)
    if (typeof narrow === 'number') {
      if (this.large.size > 0) this.large.delete(row)
      this.small.set(row, narrow)
    } else {
      this.small.set(row, Number.NaN)
      this.large.set(row, narrow)
    }
  }

  /** Adds, exactly; `amount` may be negative. */
  add(row: Row, amount: number | bigint): void {
    if (typeof amount === 'number') {
      const sum = this.small.get(row) + amount
      // A NaN (the row holds a bigint) fails both comparisons and takes the exact way.
      if (sum <= Number.MAX_SAFE_INTEGER && sum >= Number.MIN_SAFE_INTEGER) {
        this.small.set(row, sum)
        return
      }
    }
    this.set(row, addQuantities(this.get(row), amount))
  }
}
