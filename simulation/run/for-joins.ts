import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { RunOptions } from './options.js'

export const JOINS_SERVERS = 5

/** The servers that run from the start. The others join them. */
export function formerIn({ peers }: RunOptions): number {
  return peers.filter((others) => others.every((other) => other === 0)).length
}

/**
 * One or two former servers, and joiners that list each other before them. The links are so narrow that a load takes seconds,
 * but nothing fails except by the workload's hand, so that every write at QUORUM is due to succeed.
 */
export function forJoins(options: RunOptions, random: SeededRandom): RunOptions {
  const former = random.integer(1, 2)
  const servers = [...options.names.keys()]
  const othersOf = (server: number) => servers.filter((other) => other !== server).reverse()
  return {
    ...options,
    peers: servers.map((server) => (server >= former ? othersOf(server) : server === 0 ? [] : [0])),
    durability: options.durability.map((choice) => (choice === 'memory' ? 'group' : choice)),
    worlds: servers.map(() => []),
    places: [{ storage: 'vault', world: undefined }],
    core: servers,
    startSpreadMs: 0,
    safetyMs: 20_000,
    operationsPerSecond: 5,
    faults: [],
    node: { ...options.node, rejoinGraceMs: 2_000, compression: false },
    network: {
      ...options.network,
      minLatencyUs: 500,
      maxLatencyUs: 10_000,
      maxJitterUs: 5_000,
      bandwidthBytesPerUs: 0.03,
    },
    disk: { ...options.disk, syncUs: 200, maxSyncUs: 10_000 },
  }
}
