/**
 * Decides which copies have expired, without trusting a clock. To a store, a clock that is wrong looks like weeks in which nobody
 * has played, also after a restart. So only time in which the store has received copies counts: the search goes back from the
 * present in steps, each of which ends at a copy, and a pause of any length is a single step.
 */
import type { Timeline } from './save-history.js'

/** A step is at least this part of the time for which copies are kept, which is a day by default. */
const STEPS = 7

/** Returns the time before which copies have expired, or undefined if none has. */
export async function expiredBefore(
  timeline: Timeline,
  nowMs: number,
  forMs: number,
): Promise<number | undefined> {
  const stepMs = Math.ceil(forMs / STEPS)
  let reachedMs = nowMs
  // One step more allows for a jump of the clock, in which no time has passed.
  for (let step = 0; step < STEPS + 1; step++) {
    const copiedMs = await timeline(reachedMs - stepMs)
    if (copiedMs === undefined) return undefined
    reachedMs = copiedMs
  }
  return reachedMs + 1
}
