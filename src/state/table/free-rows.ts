import { CHUNK_BITS, CHUNK_ROWS } from './chunks.js'

/** A table of this size can be scanned in less than a millisecond. */
const SMALL_TABLE_ROWS = 4 * CHUNK_ROWS

/** A column of a table, which can give back the memory of its last rows. */
export interface Shrinkable {
  /** Releases the rows from `length` on, which must be the start of a chunk. */
  truncate(length: number): void
}

/**
 * The free list of a table. It reuses the lowest chunks first, so that the last chunks drain after a peak and can be
 * released.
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

  /** Returns the rows in use, but only for a small table that is at least half free. */
  fewUsed(length: number): Row[] | undefined {
    if (length > SMALL_TABLE_ROWS || 2 * this.size < length) return undefined
    const free = new Set(this.chunks.flat())
    return Array.from({ length }, (_, row) => row as Row).filter((row) => !free.has(row))
  }

  /**
   * Drops the last chunk if it is entirely free and half a chunk of rows is free elsewhere, which keeps the table
   * from regrowing at once. Returns the new number of rows, or undefined if nothing was dropped.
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
