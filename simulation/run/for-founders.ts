import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { drawRaftSizes } from '../strong/raft-sizes.js'
import type { RunOptions } from './options.js'

/**
 * Server 0 founds the strong group, with or without a disk, and with or without peers to ask. In some runs `init` ran on
 * server 1 too, with the same key. What goes wrong is the work of the workload itself.
 */
export function forFounders(options: RunOptions, random: SeededRandom): RunOptions {
  const { names } = options
  const all = names.map((_, server) => server)
  const founderIsKept = random.chance(0.5)
  const heartbeatMs = 100
  const raft = { heartbeatMs, electionMs: random.pick([500, 1_000]), maxVoters: 3, voterGraceMs: 1_000 }
  const hasPeers = random.chance(0.5)
  const isInMemory = !founderIsKept && random.fork('in-memory').chance(0.4)
  return {
    ...options,
    founder: 0,
    founderAsks: true,
    ...(random.chance(0.5) && { secondFounder: 1 }),
    durability: all.map((server) => {
      if (server === 0) return founderIsKept ? 'group' : 'memory'
      if (isInMemory) return 'memory'
      return server > 2 && random.chance(0.3) ? 'memory' : 'group'
    }),
    peers: all.map((server) => all.filter((other) => other !== server && (server > 0 || hasPeers))),
    startSpreadMs: random.pick([0, 3_000]),
    safetyMs: 30_000,
    network: { ...options.network, minLatencyUs: 500, maxLatencyUs: 5_000, maxJitterUs: 20_000 },
    disk: { ...options.disk, syncUs: 2_000, maxSyncUs: 20_000, losesPages: false },
    snapshotEveryBytes: random.pick([2_000, 1_000_000]),
    faults: [],
    ...(random.chance(0.5) && { raftSizes: drawRaftSizes(random.fork('sizes')) }),
    maxClockDrift: 0.000_1,
    node: { ...options.node, rejoinGraceMs: random.pick([500, 2_000]), raft },
  }
}
