import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { Fault } from '../faults/fault.js'
import { forBackends } from './for-backends.js'
import type { RunOptions } from './options.js'

export const STORAGE_MOD_SERVERS = 3
/** Only the first two servers host this world. */
export const NETHER = 'nether'
/** The drawn faults are over after this time. The workload makes all later ones itself. */
export const STORM_MS = 12_000
const LONGEST_FAULT_MS = 3_000
/** The workload ends a run long before this. Idle days do not count. */
const LONGEST_MS = 400_000
const BACKEND_SHARE = 0.35

/** Three game servers, of which all or only the first vote, or which meet in a backend. */
export function forStorageMod(options: RunOptions, random: SeededRandom): RunOptions {
  const all = [...options.names.keys()]
  const drawn = random.chance(BACKEND_SHARE) ? overBackend(options, random.fork('backend')) : options
  return {
    ...drawn,
    nonVoters: drawn.store || random.chance(0.6) ? [] : all.slice(1),
    peers: all.map((server) => all.filter((other) => other !== server)),
    worlds: all.map((server) => (server < 2 ? [NETHER] : [])),
    places: [{ storage: 'vault', world: undefined }],
    resolvers: all.map(() => 'lower-id'),
    faults: drawn.faults.filter(({ atMs }) => atMs < STORM_MS - LONGEST_FAULT_MS).map(shortened),
    core: all,
    startSpreadMs: random.pick([0, 3_000]),
    safetyMs: LONGEST_MS,
    founderAsks: false,
    freeingMs: 60_000,
    snapshotEveryBytes: Math.max(options.snapshotEveryBytes, 20_000),
    // A log that is never compacted is replayed from its beginning, which has dangers of its own.
    raftSizes: {
      ...options.raftSizes,
      compactLogBytes: random.pick([5_000, 20_000, 1_000_000]),
      maxAppendEntries: random.pick([10, 1_000]),
      snapshotChunkBytes: 3_000,
    },
    node: {
      ...options.node,
      syncIntervalMs: 1_000,
      raft: { ...options.node.raft, heartbeatMs: 250, electionMs: 1_500 },
    },
    network: {
      ...options.network,
      minLatencyUs: 200,
      maxLatencyUs: random.pick([1_000, 15_000]),
      maxJitterUs: Math.min(options.network.maxJitterUs, 50_000),
    },
    disk: { ...options.disk, syncUs: random.pick([200, 5_000]), maxSyncUs: 50_000 },
  }
}

function overBackend({ founder: _, ...options }: RunOptions, random: SeededRandom): RunOptions {
  return forBackends(options, random, ['nothing'])
}

function shortened(fault: Fault): Fault {
  return 'forMs' in fault ? { ...fault, forMs: Math.min(fault.forMs, LONGEST_FAULT_MS) } : fault
}
