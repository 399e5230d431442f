import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { RunOptions } from './options.js'

/** Few items that many want, and two storages between which they are moved. */
export function forWithdrawals(options: RunOptions, random: SeededRandom): RunOptions {
  const places = options.places.some(({ storage }) => storage === 'bank')
    ? options.places
    : [...options.places, { storage: 'bank', world: undefined }]
  return {
    ...options,
    places,
    items: random.pick([1, 1, 2, 3]),
    operationsPerSecond: random.pick([5, 10, 20]),
    depositShare: random.pick([0.2, 0.35, 0.5]),
    batchShare: 0,
    ledgers: drawLedgers(random.fork('ledgers'), options.durability),
  }
}

/** A server without a disk keeps its lines in memory: none of them survives a crash. */
export function drawLedgers(random: SeededRandom, durability: RunOptions['durability']): boolean[] {
  return durability.map((choice) => random.chance(0.5) && choice !== 'memory')
}
