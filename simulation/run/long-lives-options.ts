import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { RunOptions } from './options.js'

/** Servers that stay, and servers that come and go. */
const LASTING = 2
const GUESTS = 2

/**
 * Two lasting servers, and two guests without a disk. Each life of a guest lasts a fraction of a second. One guest
 * keeps its name, the other one has a new name each time.
 */
export function forLongLives(options: RunOptions, random: SeededRandom): RunOptions {
  const names = ['s0', 's1', 'lobby', 'mini']
  const lasting = Array.from({ length: LASTING }, (_, number) => number)
  return {
    ...options,
    names,
    guests: GUESTS,
    peers: names.map((_, server) => lasting.filter((other) => other !== server)),
    durability: names.map((_, server) => (server < LASTING ? 'group' : 'memory')),
    worlds: names.map(() => []),
    places: ['vault', 'bank'].map((storage) => ({ storage, world: undefined })),
    resolvers: names.map(() => 'lower-id'),
    ledgers: names.map(() => false),
    core: lasting,
    startSpreadMs: 0,
    safetyMs: 20_000,
    operationsPerSecond: 15,
    items: random.pick([1, 3]),
    depositShare: 0.5,
    batchShare: 0,
    // No guest runs for as long as the grace time: former replicas must go all the same.
    node: { ...options.node, checksumIntervalMs: 2_000, rejoinGraceMs: 50, formerGraceMs: 2_000 },
    // A guest cannot settle what it took beyond its rights: until it is retired that stays open.
    backedOnly: true,
    // This workload looks for growth, not for effects of faults: the lives are short enough without them.
    faults: [],
    network: { ...options.network, minLatencyUs: 200, maxLatencyUs: 1_000, maxJitterUs: 5_000 },
    disk: { ...options.disk, syncUs: 200, maxSyncUs: 2_000 },
  }
}
