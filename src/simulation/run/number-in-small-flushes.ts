import { HELD_LIMITS } from '../../durable/commit/unnumbered-buffer.js'

/** Writes that waited for a number get it in many flushes, so that crashes come between them. Returns what undoes it. */
export function numberInSmallFlushes(changes: number): () => void {
  const original = { ...HELD_LIMITS }
  HELD_LIMITS.inOneFlush = changes
  return () => {
    Object.assign(HELD_LIMITS, original)
  }
}
