import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { VOTERS } from './for-ageing.js'
import type { RunOptions } from './options.js'

export const ROUNDS = 3
export const PODS_A_ROUND = 3
export const RETIRE_AFTER_MS = 8_000
const WORLD = 'arena'
/** The workload ends a run long before this. */
const LONGEST_MS = 600_000

/**
 * Three voters, a member that leaves standing reports, and new disposable servers for each round. One of the two stalls may stand in a
 * world that only some lasting servers host. The workload makes all faults.
 */
export function forDisposables(options: RunOptions, random: SeededRandom): RunOptions {
  const lasting = Array.from({ length: VOTERS + 1 }, (_, number) => `s${number}`)
  const guests = ROUNDS * PODS_A_ROUND
  const names = [...lasting, ...Array.from({ length: guests }, (_, number) => `pod-${number}`)]
  const all = [...names.keys()]
  const voters = all.slice(0, VOTERS)
  const draw = random.fork('world')
  const hasWorld = draw.chance(0.5)
  const hosts = (server: number) => server === 0 || server >= lasting.length || draw.chance(0.3)
  return {
    ...options,
    names,
    guests,
    peers: all.map((server) => voters.filter((voter) => voter !== server)),
    durability: all.map(() => 'group'),
    keepers: voters.slice(0, random.pick([0, 2, 3])),
    nonVoters: all.slice(VOTERS),
    standingReports: [VOTERS],
    disposables: { servers: all.slice(lasting.length), retireAfterMs: RETIRE_AFTER_MS },
    worlds: all.map((server) => (hasWorld && hosts(server) ? [WORLD] : [])),
    places: [
      { storage: 'stall-0', world: undefined },
      { storage: 'stall-1', world: hasWorld ? WORLD : undefined },
    ],
    resolvers: all.map(() => 'lower-id'),
    ledgers: all.map(() => false),
    strangeOffsetsMs: all.map(() => 0),
    core: [...lasting.keys()],
    startSpreadMs: 0,
    safetyMs: LONGEST_MS,
    raftSizes: { ...options.raftSizes, maxAppendEntries: 1_000 },
    snapshotEveryBytes: Math.max(options.snapshotEveryBytes, 20_000),
    dormancy: options.dormancy && { ...options.dormancy, pageBytes: 1_024 },
    founderAsks: false,
    node: {
      ...options.node,
      syncIntervalMs: 1_000,
      rejoinGraceMs: 300,
      raft: { ...options.node.raft, heartbeatMs: 250, electionMs: 1_500 },
    },
    network: { ...options.network, minLatencyUs: 200, maxLatencyUs: random.pick([1_000, 15_000]) },
    disk: { ...options.disk, syncUs: random.pick([200, 5_000]), maxSyncUs: 50_000 },
    faults: [],
  }
}
