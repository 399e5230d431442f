import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { RunOptions } from './options.js'

export const DEALS_SERVERS = 4

/** One keeper or three, and ordinary game servers. The hardware is fast enough that only a fault excuses a refused deal. */
export function forDeals(options: RunOptions, random: SeededRandom): RunOptions {
  const all = [...options.names.keys()]
  const keepers = all.slice(0, random.pick([1, 3]))
  // Nobody makes a deal while the game servers are down, so most runs have only short faults.
  const longestMs = random.fork('faults').pick([1_500, 4_000, Number.POSITIVE_INFINITY])
  return {
    ...options,
    keepers,
    nonVoters: all.slice(keepers.length),
    peers: all.map((server) => keepers.filter((keeper) => keeper !== server)),
    faults: options.faults.map((fault) =>
      'forMs' in fault ? { ...fault, forMs: Math.min(fault.forMs, longestMs) } : fault,
    ),
    // Only the host of a world could back it up, and the game has no storage in one.
    worlds: all.map(() => []),
    places: options.places.filter(({ world }) => world === undefined),
    startSpreadMs: 0,
    founderAsks: false,
    snapshotEveryBytes: Math.max(options.snapshotEveryBytes, 20_000),
    node: { ...options.node, raft: { ...options.node.raft, heartbeatMs: 250, electionMs: 1_500 } },
    network: {
      ...options.network,
      minLatencyUs: 200,
      maxLatencyUs: random.pick([1_000, 15_000]),
      maxJitterUs: Math.min(options.network.maxJitterUs, 50_000),
    },
    disk: { ...options.disk, syncUs: random.pick([200, 5_000]), maxSyncUs: 50_000 },
  }
}
