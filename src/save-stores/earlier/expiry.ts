/**
 * Decides which copies have expired, without trusting a clock. To a store, a clock that is wrong looks like weeks in which nobody
 * has played, also after a restart. So only time in which the store has received copies counts: the search goes back from the
 * present in steps, each of which ends at a copy, and a pause of any length is a single step.
 */
import type { Retention } from './retention.js'
import type { Timeline } from './save-history.js'

/** The time for which copies are kept is divided into at most so many steps, each of which is a day by default. */
const MOST_STEPS = 7
/** Thinning must leave a copy for every step, even if only one player still plays. */
const COPIES_PER_STEP = 7

/** Returns the time before which copies have expired, or undefined if none has. */
export async function expiredBefore(
  timeline: Timeline,
  nowMs: number,
  { forMs, most }: Pick<Retention, 'forMs' | 'most'>,
): Promise<number | undefined> {
  const steps = Math.max(1, Math.min(MOST_STEPS, Math.floor(most / COPIES_PER_STEP)))
  const stepMs = Math.ceil(forMs / steps)
  let reachedMs = nowMs
  // One step more allows for a jump of the clock, in which no time has passed.
  for (let step = 0; step < steps + 1; step++) {
    const copiedMs = await timeline(reachedMs - stepMs)
    if (copiedMs === undefined) return undefined
    reachedMs = copiedMs
  }
  return reachedMs + 1
}
