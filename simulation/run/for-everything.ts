import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { ServerKind } from '../../src/node/config/kinds.js'
import { drawFaultRates, drawFaults } from '../faults/draw-faults.js'
import { forDeals } from './for-deals.js'
import { MOVING_WORLD } from './for-worlds.js'
import type { RunOptions } from './options.js'

/** A calm follows the storm, and a seed has to stay cheap. */
const STORM_MS = { least: 6_000, most: 16_000 } as const
const OCCASIONAL_SHARE = 0.3

/** Draws the servers and the storm anew, because the other steps of a shape fit themselves to those. */
export function withSmallMesh(options: RunOptions, random: SeededRandom): RunOptions {
  const names = Array.from({ length: random.pick([3, 3, 4, 5, 5]) }, (_, number) => `s${number}`)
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
  }
}

/** One keeper or three, of which the first founds the mesh. */
function drawSettings(all: readonly number[], random: SeededRandom): Partial<RunOptions> {
  const keepers = all.slice(0, random.pick([1, 3, 3]))
  const kindOf = (server: number): ServerKind => {
    if (keepers.includes(server)) return 'keeper'
    return random.chance(OCCASIONAL_SHARE) ? 'occasional' : 'game'
  }
  return {
    kinds: all.map(kindOf),
    keepers,
    nonVoters: all.slice(keepers.length),
    peers: all.map((server) => keepers.filter((keeper) => keeper !== server)),
  }
}
