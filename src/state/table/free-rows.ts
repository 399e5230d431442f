import { CHUNK_BITS, CHUNK_ROWS } from './chunks.js'

/** To look at each row of such a table takes less than a millisecond. */
const SMALL_TABLE_ROWS = 4 * CHUNK_ROWS

/** A column of a table, which can give back the memory of its last rows. */
export interface Shrinkable {
  /** Keeps the rows before this one: the first of a chunk. */
  truncate(length: number): void
}

/**
 * Rows of a table that may be used again. Those of low chunks come first. So the last chunks become free after a time in
 * which the table was much fuller.
 */
export class FreeRows<Row extends number> {
  private readonly chunks: Row[][] = []
  /** No chunk before this one has a free row. */
  private lowest = 0
  size = 0

  add(row: Row): void {
    const chunk = row >>> CHUNK_BITS
    while (this.chunks.length <= chunk) this.chunks.push([])
    this.chunks[chunk]!.push(row)
    if (chunk < this.lowest) this.lowest = chunk
    this.size += 1
  }

  take(): Row | undefined {
    if (this.size === 0) return undefined
    while (this.chunks[this.lowest]!.length === 0) this.lowest += 1
    this.size -= 1
    return this.chunks[this.lowest]!.pop()
  }

  /** The other rows of a small table, if half of its rows are free. */
  fewUsed(length: number): Row[] | undefined {
    if (length > SMALL_TABLE_ROWS || 2 * this.size < length) return undefined
    const free = new Set(this.chunks.flat())
    return Array.from({ length }, (_, row) => row as Row).filter((row) => !free.has(row))
  }

  /**
   * Forgets the rows of the last chunk when all are free, and half as many elsewhere. Otherwise the table might need them
   * again at once. Returns how many rows the table keeps; undefined: all `length`.
   */
  dropLast(length: number): number | undefined {
    const chunk = (length - 1) >>> CHUNK_BITS
    const kept = chunk * CHUNK_ROWS
    const last = length - kept
    if (chunk < 1 || this.chunks[chunk]?.length !== last || this.size < last + CHUNK_ROWS / 2)
      return undefined
    this.chunks.length = chunk
    this.size -= last
    return kept
  }
}
