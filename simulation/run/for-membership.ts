import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { HARMLESS_FAULTS } from './for-altered-cells.js'
import type { RunOptions } from './options.js'

/** Servers that are retired, leave and come back need others that go on: a majority of five. */
export const MEMBERSHIP_SERVERS = 5

/** Servers with disks, each of which can reach every other one, and time for several retirements. */
export function forMembership(options: RunOptions, random: SeededRandom): RunOptions {
  const all = options.names.map((_, number) => number)
  const { founder: _founder, ...drawn } = options
  return {
    ...drawn,
    founder: 0,
    peers: all.map((server) => all.filter((other) => other !== server)),
    durability: all.map(() => 'group'),
    worlds: all.map(() => []),
    places: ['vault', 'bank'].map((storage) => ({ storage, world: undefined })),
    resolvers: all.map(() => 'lower-id'),
    ledgers: all.map(() => false),
    strangeOffsetsMs: all.map(() => 0),
    // Runs with an even seed remove servers. Those return by a token, which needs a majority of the voters.
    core: options.seed % 2 === 0 ? all : all.slice(0, 3),
    startSpreadMs: 0,
    safetyMs: 45_000,
    operationsPerSecond: random.pick([5, 15]),
    items: random.pick([1, 3, 10]),
    depositShare: random.pick([0.6, 0.5]),
    batchShare: 0,
    node: { ...drawn.node, rejoinGraceMs: 300, formerGraceMs: random.pick([2_000, 10_000]) },
    // At most one of these faults at a time: two servers may be away already.
    faults: options.faults.filter(({ kind }) => HARMLESS_FAULTS.has(kind)).slice(0, 4),
  }
}
