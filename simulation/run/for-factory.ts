import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { forDeals } from './for-deals.js'
import type { RunOptions } from './options.js'

export const FACTORY_SERVERS = 5
/** The storage that all farms fill and all machines empty. */
export const POOL = 'pool'
/** A server must count as dead before it can be retired, and must then have time to return. */
const LEAST_STORM_MS = 20_000

/** The servers of `deals`, each with a world of its own, except for the last, which may be retired. */
export function forFactory(options: RunOptions, random: SeededRandom): RunOptions {
  const { names, safetyMs } = options
  return {
    ...forDeals(options, random),
    worlds: names.map((name, server) => (server < names.length - 1 ? [name] : [])),
    places: [{ storage: POOL, world: undefined }],
    items: 2,
    // A pool that is in use never falls asleep, so dormancy would mostly cost time.
    dormancy: random.fork('dormancy').chance(0.3) ? options.dormancy : undefined,
    safetyMs: Math.max(safetyMs, LEAST_STORM_MS),
    namesMachines: true,
  }
}
