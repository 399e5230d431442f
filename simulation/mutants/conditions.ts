import type { RunOptions } from '../run/options.js'

/** Conditions under which certain defects show soon: values of `Mutant.replaceOptions`. */
type Replace = (drawn: RunOptions) => Partial<RunOptions>

/** Many writes that wait for slow disks. Crashes then lose what was reported too early. */
export const slowDisks: Replace = ({ disk, names }) => ({
  durability: names.map(() => 'group'),
  operationsPerSecond: 40,
  disk: { ...disk, syncUs: 20_000, maxSyncUs: 200_000 },
})

/** Many deposits on durable servers. Servers put back from a backup then use numbers again. */
export const manyDeposits: Replace = ({ names }) => ({
  durability: names.map(() => 'group'),
  operationsPerSecond: 40,
  depositShare: 0.9,
  batchShare: 0,
})

/** Withdrawals that overdraw, decided everywhere in the same way. */
export const sameResolver: Replace = ({ names }) => ({
  backedOnly: false,
  resolvers: names.map(() => 'lower-id'),
})

/** Former replicas of durable servers are folded as soon as all is known of them. */
export const foldsSoon: Replace = ({ names, node }) => ({
  durability: names.map(() => 'group'),
  node: { ...node, formerGraceMs: 0 },
})

/** A new replica learns of the former ones piece by piece: many items, and 20 kB a second. */
export const foldsOverSlowLinks: Replace = (drawn) => ({
  ...foldsSoon(drawn),
  operationsPerSecond: 10,
  batchShare: 1,
  network: { ...drawn.network, bandwidthBytesPerUs: 0.02 },
})

/** Servers that leave for good when they stop, but for one. */
export const memoryOnly: Replace = ({ names }) => ({
  durability: names.map((_, server) => (server === 0 ? 'group' : 'memory')),
})
