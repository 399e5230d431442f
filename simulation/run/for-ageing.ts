import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { drawFaultRates, drawFaults } from '../faults/draw-faults.js'
import { HARMLESS_FAULTS } from './for-altered-cells.js'
import { MOVING_WORLD } from './for-worlds.js'
import type { RunOptions } from './options.js'

/** The first servers vote. The other lasting ones have `role: 'member'`. */
export const VOTERS = 3
/** Each match takes the next of these names, or reuses an earlier one. */
const MATCH_NAMES = 12
/** The workload ends a run long before this. */
const LONGEST_MS = 600_000
/** The few faults that the workload does not make itself begin within this time. */
const WEATHER_MS = 30_000
const MOST_FAULTS = 3
const DESK_SHARE = 0.6
const TRADERS_SHARE = 0.4
/** It outlasts every fault, so that only a lost server is retired. */
const RETIRE_AFTER_MS = 8_000

/** Storages for unique items, which are emptied and then stay untouched. */
export const LOTS = ['lot-0', 'lot-1', 'lot-2'] as const

/** Three voters, one or two members, and names for the servers of matches, of which at most a few run at a time. */
export function forAgeing(options: RunOptions, random: SeededRandom): RunOptions {
  const lasting = Array.from({ length: VOTERS + random.pick([1, 1, 2]) }, (_, number) => `s${number}`)
  const names = [...lasting, ...Array.from({ length: MATCH_NAMES }, (_, number) => `match-${number}`)]
  const all = [...names.keys()]
  const voters = all.slice(0, VOTERS)
  const matches = all.slice(lasting.length)
  const some = (servers: readonly number[], shares: readonly number[]) => {
    const share = random.pick(shares)
    return servers.filter(() => random.chance(share))
  }
  const diskless = some(matches, [0, 0, 0.3])
  const withDisks = matches.filter((server) => !diskless.includes(server))
  const mayVote = [...voters, ...some(withDisks, [0, 0, 0.3])]
  const hasWorld = random.chance(0.4)
  // A storage that falls asleep hides what its rows go through while they stay in memory.
  const hasPacks = random.fork('packs').chance(0.6)
  const faults = drawFaults(random.fork('faults'), lasting.length, WEATHER_MS, drawFaultRates(random))
  return {
    ...options,
    names,
    guests: MATCH_NAMES,
    peers: all.map((server) => voters.filter((voter) => voter !== server)),
    durability: all.map((server) => (diskless.includes(server) ? 'memory' : 'group')),
    keepers: some(voters, [0, 0.5, 1]),
    nonVoters: all.filter((server) => !mayVote.includes(server)),
    standingReports: some(
      [...all.slice(VOTERS, lasting.length), ...withDisks].filter((server) => !mayVote.includes(server)),
      [0, 0.7, 1, 1, 1],
    ),
    mostOperations: 6,
    worlds: all.map((server) => (hasWorld && (server < VOTERS || random.chance(0.5)) ? [MOVING_WORLD] : [])),
    places: [
      ...['vault', 'bank', ...LOTS].map((storage) => ({ storage, world: undefined })),
      ...(hasWorld ? [{ storage: 'mine', world: MOVING_WORLD }] : []),
    ],
    resolvers: all.map(() => 'lower-id'),
    ledgers: all.map(() => false),
    strangeOffsetsMs: all.map(() => 0),
    core: [...lasting.keys()],
    startSpreadMs: 0,
    safetyMs: LONGEST_MS,
    operationsPerSecond: random.pick([2, 6]),
    items: random.pick([1, 2]),
    freeingMs: random.pick([300, 300, 3_000]),
    // Every match copies the packs and the Raft log, which the smallest pieces would make most of a run's work.
    raftSizes: { ...options.raftSizes, maxAppendEntries: 1_000 },
    snapshotEveryBytes: Math.max(options.snapshotEveryBytes, 10_000),
    dormancy: hasPacks ? options.dormancy && { ...options.dormancy, pageBytes: 1_024 } : undefined,
    founderAsks: false,
    node: {
      ...options.node,
      syncIntervalMs: 1_000,
      checksumIntervalMs: 4_000,
      rejoinGraceMs: random.pick([300, 1_000]),
      formerGraceMs: random.pick([2_000, 10_000]),
      raft: { ...options.node.raft, heartbeatMs: 250, electionMs: 1_500 },
    },
    network: { ...options.network, minLatencyUs: 200, maxLatencyUs: random.pick([1_000, 15_000]) },
    disk: { ...options.disk, syncUs: random.pick([200, 5_000]), maxSyncUs: 50_000 },
    faults: faults
      .filter((fault) => HARMLESS_FAULTS.has(fault.kind) && 'forMs' in fault && fault.forMs < 5_000)
      .filter(() => random.chance(0.5))
      .slice(0, MOST_FAULTS),
  }
}

/** Adds disposable servers, deals, and the operator's tools. */
export function withFeatures(options: RunOptions, random: SeededRandom): RunOptions {
  const share = random.pick([0, 0.3, 0.8])
  const servers = options
    .nonVoters!.filter((server) => !options.core.includes(server) && options.durability[server] !== 'memory')
    .filter(() => random.chance(share))
  return {
    ...options,
    disposables: { servers, retireAfterMs: RETIRE_AFTER_MS },
    standingReports: options.standingReports!.filter((server) => !servers.includes(server)),
    ...(random.chance(DESK_SHARE) && deskOptions(options)),
    hasTraders: random.fork('traders').chance(TRADERS_SHARE),
  }
}

/** The tools select by time, and the checkers need to know on which side of a stop that time lies. */
export function deskOptions({ maxClockDrift, maxWallOffsetMs }: RunOptions): Partial<RunOptions> {
  return {
    hasDesk: true,
    maxWallOffsetMs: Math.min(maxWallOffsetMs, 100),
    maxClockDrift: Math.min(maxClockDrift, 0.000_1),
  }
}
