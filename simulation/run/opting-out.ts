import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { RunOptions } from './options.js'

/** The servers that turn off an option which is a trade-off. Two runs of three have none, and so keep the defaults. */
export function drawOptingOut({ names }: RunOptions, random: SeededRandom): number[] {
  const keepingShare = random.pick([1, 1, 0.6])
  return [...names.keys()].filter(() => !random.chance(keepingShare))
}
