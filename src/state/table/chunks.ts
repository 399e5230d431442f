/** Rows per chunk of a column. Growing adds a chunk; a full chunk is never copied, so a million rows grow without a stall. */
export const CHUNK_BITS = 12
export const CHUNK_ROWS = 1 << CHUNK_BITS
export const CHUNK_MASK = CHUNK_ROWS - 1
/** The first chunk begins small and grows: a server has many partitions with little in them. */
const FIRST_CHUNK_ROWS = 64
const FIRST_CHUNK_GROWTH = 4

/** For how many rows a column has space after the next growth. */
export function nextCapacity(capacity: number): number {
  if (capacity === 0) return FIRST_CHUNK_ROWS
  return capacity < CHUNK_ROWS ? capacity * FIRST_CHUNK_GROWTH : capacity + CHUNK_ROWS
}

/** Position of the chunk that growing to `capacity` rows adds or makes larger. */
export function lastChunkOf(capacity: number): number {
  return (capacity - 1) >>> CHUNK_BITS
}

/** Rows of that chunk. */
export function rowsOfLastChunk(capacity: number): number {
  return Math.min(capacity, CHUNK_ROWS)
}
