import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { RunOptions } from './options.js'

/** The workloads that also run with keepers, under their name followed by `+keepers`. */
const WITH_KEEPERS = [
  'mixed',
  'withdrawals',
  'chests',
  'containers',
  'transfers',
  'renames',
  'freeing',
  'checkpoints',
  'saves',
  'take-overs',
  'claimed-saves',
  'renamed-saves',
  'requests',
  'membership',
  'worlds',
  'crossings',
  'backends',
]

/** Maps the name of each such variant to its workload. */
export const KEEPER_VARIANTS: ReadonlyMap<string, string> = new Map(
  WITH_KEEPERS.map((workload) => [`${workload}+keepers`, workload]),
)

/** Chooses at least one keeper among the permanent servers that have a disk, if there are any. */
export function withKeepers(options: RunOptions, random: SeededRandom): RunOptions {
  const { durability, guests = 0, names } = options
  const able = [...names.keys()].filter(
    (server) => server < names.length - guests && durability[server] !== 'memory',
  )
  const first = able.length > 0 ? random.pick(able) : undefined
  return { ...options, keepers: able.filter((server) => server === first || random.chance(0.35)) }
}

/** Two keepers and a game server. They share all storages, so that every right has a keeper. */
export function forKeeperUpkeep(options: RunOptions): RunOptions {
  const { durability, places, safetyMs } = options
  return {
    ...options,
    keepers: [0, 1],
    durability: durability.map((choice) => (choice === 'memory' ? 'group' : choice)),
    places: places.filter(({ world }) => world === undefined),
    operationsPerSecond: Math.min(options.operationsPerSecond, 100_000 / safetyMs),
    batchShare: 0,
  }
}

/** The last server is a keeper without a game, and sometimes the first is a keeper too. The workload makes the faults. */
export function forKeeperRetirement(options: RunOptions, random: SeededRandom): RunOptions {
  const { names, node } = options
  return {
    ...options,
    keepers: [...(random.chance(0.3) ? [0] : []), names.length - 1],
    core: [...names.keys()],
    node: { ...node, raft: { ...node.raft, maxVoters: 5 } },
    safetyMs: 90_000,
    faults: [],
  }
}
