import { DEFAULT_TUNING } from '../../src/base/model/tuning.js'
import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { drawOptingOut } from './opting-out.js'
import type { RunOptions } from './options.js'

/** Every workload and variant also runs with rounds, under its name followed by this. Only `+sick` may follow it. */
export const WITH_ROUNDS = '+rounds'

/** The name of the workload or variant without that suffix. */
export function withoutRounds(name: string): string {
  return name.endsWith(WITH_ROUNDS) ? name.slice(0, -WITH_ROUNDS.length) : name
}

/**
 * Simulated meshes are small and quiet, so these rounds begin at any size, and mostly at any load, and most meshes get
 * tiers. Some rounds last far longer than in production, since safety must not depend on that.
 */
export function withRounds(options: RunOptions, random: SeededRandom): RunOptions {
  const without = drawOptingOut(options, random)
  const { everyMs } = DEFAULT_TUNING.rounds
  const tuning = {
    everyMs: random.pick([everyMs, everyMs, everyMs, 8 * everyMs]),
    aboveMembers: 0,
    busyDeltas: random.pick([0, 0, 0, 4]),
  }
  const node = { ...options.node, ...(random.chance(0.6) && { tiersAbove: 2 }) }
  return { ...options, node, rounds: { without, tuning } }
}
