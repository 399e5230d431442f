import type { Environment } from '../ports/environment.js'
import { nextTurn } from './next-turn.js'

const SLICE_MS = 1
const STEPS_BETWEEN_READINGS = 64

/** Visits every value, and yields to the event loop about once a millisecond so that a game's tick is never late. */
export async function inSlices<Value>(
  { clock, scheduler }: Pick<Environment, 'clock' | 'scheduler'>,
  values: Iterable<Value>,
  visit: (value: Value) => void,
  signal?: AbortSignal,
): Promise<void> {
  let steps = 0
  let untilMs = clock.monotonicMs() + SLICE_MS
  for (const value of values) {
    visit(value)
    if (++steps % STEPS_BETWEEN_READINGS !== 0 || clock.monotonicMs() < untilMs) continue
    await nextTurn(scheduler)
    if (signal?.aborted) return
    untilMs = clock.monotonicMs() + SLICE_MS
  }
}
