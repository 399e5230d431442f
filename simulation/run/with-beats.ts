import { DEFAULT_TUNING } from '../../src/base/model/tuning.js'
import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { drawOptingOut } from './opting-out.js'
import type { RunOptions } from './options.js'

/** Every workload and variant also runs with servers that count as busy, under its name followed by this. */
export const WITH_BEATS = '+beats'

/** The name of the workload or variant without that suffix. */
export function withoutBeats(name: string): string {
  return name.endsWith(WITH_BEATS) ? name.slice(0, -WITH_BEATS.length) : name
}

/**
 * Few workloads have the ten moves a second at which beats begin, so these servers mostly count as busy throughout, or from two
 * moves on, which makes them change often.
 */
export function withBeats(options: RunOptions, random: SeededRandom): RunOptions {
  const without = drawOptingOut(options, random)
  return {
    ...options,
    beats: { without, busyMoves: random.pick([0, 0, 0, 0, 2, 2, DEFAULT_TUNING.busyMoves]) },
  }
}
