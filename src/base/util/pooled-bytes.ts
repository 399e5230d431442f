const SLAB_BYTES = 32 * 1024
const LARGEST_POOLED_BYTES = SLAB_BYTES / 4

let slab = new ArrayBuffer(0)
let used = 0

/**
 * Returns zeroed bytes for a short-lived use, such as a frame. Small arrays share a slab, since a buffer of their own
 * costs the allocator and the garbage collector more than filling it does. An array that is kept keeps its slab alive.
 */
export function pooledBytes(length: number): Uint8Array {
  if (length > LARGEST_POOLED_BYTES) return new Uint8Array(length)
  if (used + length > slab.byteLength) {
    slab = new ArrayBuffer(SLAB_BYTES)
    used = 0
  }
  used += length
  return new Uint8Array(slab, used - length, length)
}
