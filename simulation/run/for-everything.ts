import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { drawFaultRates, drawFaults } from '../faults/draw-faults.js'
import { drawSettings } from './draw-settings.js'
import { forDeals } from './for-deals.js'
import { MOVING_WORLD } from './for-worlds.js'
import type { RunOptions } from './options.js'
import { withLostDisk } from './with-lost-disk.js'
import { withSickDisks } from './with-sick-disks.js'

/** A calm follows the storm, and a seed has to stay cheap. */
const STORM_MS = { least: 6_000, most: 16_000 } as const
const DORMANCY_SHARE = 0.3
const SICK_SHARE = 0.1
const LOST_SHARE = 0.2

/** Draws the servers and the storm anew, because the other steps of a shape fit themselves to those. */
export function withSmallMesh(options: RunOptions, random: SeededRandom): RunOptions {
  const names = Array.from({ length: random.pick([2, 3, 3, 3, 3, 4, 5, 5, 5]) }, (_, number) => `s${number}`)
  const safetyMs = random.integer(STORM_MS.least, STORM_MS.most)
  const rates = drawFaultRates(random.fork('rates'))
  const ofEach = <Value>(values: readonly Value[]) =>
    names.map((_, server) => values[server % values.length]!)
  return {
    ...options,
    names,
    safetyMs,
    faults: drawFaults(random.fork('faults'), names.length, safetyMs, rates),
    durability: ofEach(options.durability),
    resolvers: ofEach(options.resolvers),
    strangeOffsetsMs: ofEach(options.strangeOffsetsMs),
  }
}

/** The game and the hardware of `deals`, with a world that moves, and with the settings that an owner would write. */
export function forEverything(options: RunOptions, random: SeededRandom): RunOptions {
  const all = [...options.names.keys()]
  return {
    ...forDeals(options, random.fork('deals')),
    ...drawSettings(all, random.fork('settings')),
    worlds: all.map((server) => (server % 2 === 0 ? [MOVING_WORLD] : [])),
    places: [
      { storage: 'vault', world: undefined },
      { storage: 'den', world: MOVING_WORLD },
    ],
    core: all,
    startSpreadMs: random.pick([0, 0, 3_000]),
    founderAsks: true,
    operationsPerSecond: random.pick([2, 5]),
    items: random.pick([1, 2, 5]),
    batchShare: 0,
    // Packing costs a fifth of a run's time.
    dormancy: random.chance(DORMANCY_SHARE) ? options.dormancy : undefined,
  }
}

/** Some seeds have the faults of the suffixes `+sick` and `+lost` without being asked. */
export function withDiskFaults(options: RunOptions, random: SeededRandom): RunOptions {
  const drawn = random.chance(SICK_SHARE) ? withSickDisks(options, random.fork('sick')) : options
  return random.chance(LOST_SHARE) ? withLostDisk(drawn, random.fork('lost')) : drawn
}
