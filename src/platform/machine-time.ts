/** One tick would do, unless the process is preempted just then. */
const TICKS_TO_WATCH = 20

let offsetMs: number | undefined

/**
 * Milliseconds since some moment that is the same for all processes of this machine. Never goes back.
 *
 * Node.js exposes the system's monotonic clock. Bun and Deno count from the start of each process, so there a process
 * aligns its count with the wall clock once. Their processes agree unless the wall clock is set between their starts.
 */
export function machineMs(): number {
  offsetMs ??= process.versions.bun || process.versions.deno ? offsetOfWallClock() : 0
  return monotonicMs() + offsetMs
}

function monotonicMs(): number {
  return Number(process.hrtime.bigint() / 1000n) / 1000
}

/** The wall clock is rounded down to milliseconds, so each sample is a lower bound, and one taken just after a tick is exact. */
function offsetOfWallClock(): number {
  let offset = Number.NEGATIVE_INFINITY
  let lastMs = Date.now()
  for (let ticks = 0; ticks < TICKS_TO_WATCH; ) {
    const wallMs = Date.now()
    offset = Math.max(offset, wallMs - monotonicMs())
    if (wallMs !== lastMs) ticks++
    lastMs = wallMs
  }
  return offset
}
