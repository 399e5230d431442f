import { DEFAULT_TUNING } from '../../src/base/model/tuning.js'
import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { RunOptions } from './options.js'

/** Every workload and variant also runs with the options of a busy server, under its name followed by this. */
export const WITH_BEATS = '+beats'

/** The name of the workload or variant without that suffix. */
export function withoutBeats(name: string): string {
  return name.endsWith(WITH_BEATS) ? name.slice(0, -WITH_BEATS.length) : name
}

/**
 * Gives all or some servers `beats` and `preloadOnTake`. Few workloads have ten moves a second, so servers mostly count as
 * busy throughout, or from two moves on, which makes them change often.
 */
export function withBeats(options: RunOptions, random: SeededRandom): RunOptions {
  const share = random.pick([1, 1, 0.6])
  const servers = [...options.names.keys()].filter(
    (server) => random.chance(share) && !options.olderReleases?.includes(server),
  )
  return {
    ...options,
    beats: { servers, busyMoves: random.pick([0, 0, 0, 0, 2, 2, DEFAULT_TUNING.busyMoves]) },
  }
}
