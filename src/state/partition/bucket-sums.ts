/** The number of buckets into which a replica's cells are hashed, so that an audit can locate a difference. */
export const AUDIT_BUCKETS = 256

export function bucketOf(entryHash: number): number {
  return entryHash & (AUDIT_BUCKETS - 1)
}

/** Returns room for the sum of the cells' hashes in each bucket, followed by their total. */
export function emptySums(): Int32Array {
  return new Int32Array(AUDIT_BUCKETS + 1)
}

export function addToSums(sums: Int32Array, entryHash: number, cellHash: number): void {
  // An element of an Int32Array wraps, as checksums do.
  sums[bucketOf(entryHash)]! += cellHash
  sums[AUDIT_BUCKETS]! += cellHash
}

export function totalOf(sums: Int32Array | undefined): number {
  return sums?.[AUDIT_BUCKETS] ?? 0
}
