import type { DormancyLimits } from '../../base/model/tuning.js'
import { SeededRandom } from '../../base/util/seeded-random.js'
import type { RaftSizes } from '../../consensus/group/raft-sizes.js'
import type { RaftConfigOptions } from '../../node/config/config.js'
import type { DiskProfile } from '../../virtual/disk/store.js'
import type { NetworkProfile } from '../../virtual/network/conditions.js'
import { withAmbushes } from '../faults/ambushes.js'
import { drawFaultRates, drawFaults, type FaultRates, NO_FAULTS } from '../faults/draw-faults.js'
import type { Fault, FaultKind } from '../faults/fault.js'
import { drawRaftSizes } from '../strong/raft-sizes.js'
import { drawDisk, drawNetwork } from './draw-hardware.js'
import { drawStrangeOffsets, forExpiry } from './expiry-options.js'
import { forAlone } from './for-alone.js'
import { forAlteredCells, HARMLESS_FAULTS } from './for-altered-cells.js'
import { forBackends, forMoves, type SharedStore } from './for-backends.js'
import { forFounders } from './for-founders.js'
import { forFreeing } from './for-freeing.js'
import { forIds } from './for-ids.js'
import { forJoins, JOINS_SERVERS } from './for-joins.js'
import { forMembership, MEMBERSHIP_SERVERS } from './for-membership.js'
import { forRollbacks } from './for-rollbacks.js'
import { drawLedgers, forWithdrawals } from './for-withdrawals.js'
import { forCrossings, forWorldHunt, forWorlds } from './for-worlds.js'
import { HUNTS } from './hunts.js'
import { forLastHolderHunt } from './last-holder-options.js'
import { forLongLives } from './long-lives-options.js'
import { drawResolvers, type ResolverChoice } from './resolvers.js'
import { drawDormancy } from './sleep-sooner.js'
import { forKeeperRetirement, forKeeperUpkeep, KEEPER_VARIANTS, withKeepers } from './with-keepers.js'
import { withMembers } from './with-members.js'
import { PACK_VARIANTS, withPacks } from './with-packs.js'

export type DurabilityChoice = 'sync' | 'group' | 'memory'

/** A storage, in the shared partition or in that of a world. */
export interface Place {
  readonly storage: string
  readonly world: string | undefined
}

/** Options of the nodes themselves. */
export interface NodeTimings {
  readonly syncIntervalMs: number
  readonly checksumIntervalMs: number
  readonly rejoinGraceMs: number
  readonly formerGraceMs: number
  readonly compression: boolean
  readonly tiersAbove?: number
  /** Default: that of the nodes, with which nothing expires in a run. */
  readonly retentionMs?: number
  readonly operationRetentionMs?: number
  /** Options of the strong group. Default: those of the nodes. */
  readonly raft?: RaftConfigOptions
}

/** Everything about a run. Drawn from its seed, so that the seed is all that must be remembered. */
export interface RunOptions {
  readonly seed: number
  readonly workload: string
  /** Set if the run was drawn under the workload's name followed by `+packs`. */
  readonly variant?: 'packs'
  readonly names: readonly string[]
  readonly durability: readonly DurabilityChoice[]
  /** Servers each one dials: indices into `names`. */
  readonly peers: readonly (readonly number[])[]
  /** The servers start within this time, so that some join a mesh that runs already. */
  readonly startSpreadMs: number
  readonly safetyMs: number
  /** Virtual time within which a healed core must have converged. */
  readonly livenessMs: number
  /** Servers healed in the liveness phase. The others stay as they are. */
  readonly core: readonly number[]
  readonly operationsPerSecond: number
  readonly places: readonly Place[]
  /** Worlds that each server hosts. */
  readonly worlds: readonly (readonly string[])[]
  readonly items: number
  /** Share of operations that deposit; the others withdraw. */
  readonly depositShare: number
  readonly network: NetworkProfile
  readonly disk: DiskProfile
  readonly node: NodeTimings
  /** Names that a cell lists as receivers of rights; in production more than there are servers here. */
  readonly listedGrants: number
  /** Changes that are numbered at once when they have waited for it; in production 16,000. */
  readonly heldFlushChanges: number
  /** How often a server goes over its cells to free some; less often in production. */
  readonly freeingMs: number
  /** Whether nothing in this run blocks garbage collection, so that its completion is checked (M2). */
  readonly freesAll?: boolean
  /** Journal bytes after which a node takes a snapshot; far fewer than in production. */
  readonly snapshotEveryBytes: number
  /** When storages fall asleep; undefined if none does. */
  readonly dormancy: DormancyLimits | undefined
  /** Share of operations that are a batch of deposits on many items. */
  readonly batchShare: number
  readonly batchItems: number
  readonly maxClockDrift: number
  readonly maxWallOffsetMs: number
  /** By how much the wall clock of each server is wrong beyond that: 0 for most. */
  readonly strangeOffsetsMs: readonly number[]
  readonly faults: readonly Fault[]
  /** How each server decides conflicts; they need not agree. */
  readonly resolvers: readonly ResolverChoice[]
  /** The servers that run with `keeper: true`. */
  readonly keepers?: readonly number[]
  /** The servers that run with `role: 'member'`. */
  readonly nonVoters?: readonly number[]
  /** Servers that keep a ledger of what is done on them. */
  readonly ledgers: readonly boolean[]
  /** Share of runs in which nothing is withdrawn but what is backed. */
  readonly backedOnly: boolean
  /** A store that all servers share, instead of links or together with them. */
  readonly store?: SharedStore
  /** The server that founds the strong group; undefined: there is none. */
  readonly founder?: number
  /** The last server runs nothing at first, and later a copy of this server's disk. */
  readonly copyOf?: number
  /** The last so many servers come and go while anything may fail, and are gone at the end. */
  readonly guests?: number
  /** Whether the founder asks its peers even before any group has been founded. */
  readonly founderAsks?: boolean
  /** Log sizes of the strong group, far smaller than in production. Default: those of production. */
  readonly raftSizes?: Partial<RaftSizes>
  /** `init` ran on this server too, with the same key: its first start founds a group of its own. */
  readonly secondFounder?: number
}

const MAX_SERVERS = 20 // The overlay above 16 is exercised too, but rarely, since it costs.

/** Faults name servers, so the number is fixed before they are drawn. */
const FIXED_SERVERS: ReadonlyMap<string, number> = new Map([
  ['flood', 3],
  ['joins', JOINS_SERVERS],
  ['keeper-upkeep', 3],
  ['keeper-retirement', MEMBERSHIP_SERVERS],
  ['membership', MEMBERSHIP_SERVERS],
  ['retired-ids', MEMBERSHIP_SERVERS],
])

/** Under a flood of writes only links that stall are of interest: other faults would break them too soon. */
const FLOOD_WEATHER = { ...NO_FAULTS, partition: 4, 'slow-link': 24 }

export function drawRunOptions(seed: number, workload: string): RunOptions {
  const plain = KEEPER_VARIANTS.get(workload)
  if (plain) return withKeepers(drawRunOptions(seed, plain), new SeededRandom(seed).fork('keepers'))
  const unpacked = PACK_VARIANTS.get(workload)
  if (unpacked) return withPacks(drawRunOptions(seed, unpacked), new SeededRandom(seed).fork('packs'))
  const options = withMembers(drawForWorkload(seed, workload), new SeededRandom(seed).fork('members'))
  const faults = withAmbushes(options, options.names.length, new SeededRandom(seed).fork('ambushes'))
  return { ...options, faults }
}

function drawForWorkload(seed: number, workload: string): RunOptions {
  const random = new SeededRandom(seed).fork('options')
  const flood = workload === 'flood'
  const servers =
    FIXED_SERVERS.get(workload) ?? HUNTS.get(workload)?.servers ?? drawServerCount(random.fork('servers'))
  const times = random.fork('times')
  const safetyMs = flood ? 10_000 : times.integer(5_000, 30_000)
  const load = random.fork('load')
  const faultless = random.fork('weather').chance(0.04)
  const options: RunOptions = {
    seed,
    workload,
    names: Array.from({ length: servers }, (_, number) => `s${number}`),
    durability: drawDurability(random.fork('durability'), servers),
    peers: drawPeers(random.fork('peers'), servers),
    startSpreadMs: times.chance(0.5) ? 0 : times.integer(0, Math.floor(safetyMs / 2)),
    safetyMs,
    livenessMs: 60_000,
    core: drawCore(random.fork('core'), servers),
    operationsPerSecond: flood ? 15 : load.pick([2, 10, 40]),
    ...drawPlaces(random.fork('worlds'), servers),
    items: load.pick([1, 2, 5, 40]),
    depositShare: load.pick([0.9, 0.6, 0.5]),
    network: { ...drawNetwork(random.fork('network')), ...(flood && { bandwidthBytesPerUs: 1 }) },
    disk: drawDisk(random.fork('disk')),
    node: drawTimings(random.fork('node')),
    listedGrants: random.fork('listed-grants').pick([1, 2, 64]),
    heldFlushChanges: random.fork('held-flushes').pick([2, 10, 16_000]),
    freeingMs: random.fork('freeing').pick([300, 300, 3_000, 60_000]),
    snapshotEveryBytes: random.fork('snapshots').pick([2_000, 20_000, 1_000_000]),
    dormancy: drawDormancy(random.fork('dormancy')),
    batchItems: flood ? 1_000 : 300,
    batchShare: flood ? 1 : random.fork('batches').pick([0, 0, 0, 0.01]),
    resolvers: drawResolvers(random.fork('resolvers'), servers),
    ledgers: [],
    backedOnly: random.fork('backed-only').chance(0.2),
    maxClockDrift: random.fork('drift').pick([0, 0.000_1, 0.01]),
    maxWallOffsetMs: random.fork('wall').pick([0, 100, 600_000]),
    strangeOffsetsMs: drawStrangeOffsets(random.fork('strange-clocks'), servers),
    faults: faultless
      ? []
      : drawFaults(
          random.fork('faults'),
          servers,
          safetyMs,
          flood ? FLOOD_WEATHER : weatherOf(workload, drawFaultRates(random.fork('rates'))),
        ),
  }
  if (workload === 'expiry') return forExpiry(options, random.fork('expiry'))
  if (workload === 'withdrawals') return forWithdrawals(options, random.fork('withdrawals'))
  if (workload === 'partial-view-hunt' || workload === 'overdraw-hunt')
    return forPartialViewHunt(options, random.fork('withdrawals'))
  if (workload === 'grant-hunt') return forGrantHunt(options, random.fork('withdrawals'))
  if (workload === 'alone' || workload === 'former-hunt') return forAlone(options, random.fork('alone'))
  if (workload === 'membership' || workload === 'retired-ids')
    return forMembership(forStrong(options, random.fork('strong')), random.fork('membership'))
  if (workload === 'freeing') return forFreeing(options)
  if (workload === 'items' && random.fork('renames').chance(0.5))
    return forFreeing(forStrong(options, random.fork('strong')))
  if (workload === 'joins') return forJoins(options, random.fork('joins'))
  if (workload === 'founders') return forFounders(options, random.fork('founders'))
  if (workload === 'long-lives') return forLongLives(options, random.fork('long-lives'))
  if (workload === 'altered-cells') return forAlteredCells(options, random.fork('altered-cells'))
  if (workload === 'last-holder-hunt')
    return forLastHolderHunt(forWithdrawals(options, random.fork('withdrawals')))
  if (workload === 'worlds') return forWorlds(forStrong(withoutForgetting(options), random.fork('strong')))
  if (workload === 'world-hunt') return forWorldHunt(forStrong(options, random.fork('strong')))
  if (workload === 'crossings') {
    const strong = forStrong(withoutForgetting(options), random.fork('strong'))
    return forCrossings(strong, random.fork('crossings'))
  }
  if (workload === 'chests' || workload === 'containers')
    return forStrong(withoutForgetting(options), random.fork('strong'))
  if (workload === 'rollbacks')
    return forRollbacks(forStrong(withoutForgetting(options), random.fork('strong')))
  if (workload === 'moves') return forMoves(withoutForgetting(options), random.fork('backends'))
  if (workload === 'backends') return forBackends(withoutForgetting(options), random.fork('backends'))
  if (['saves', 'take-overs', 'claimed-saves'].includes(workload)) return forSaves(options)
  if (workload === 'repeated-ids' || workload === 'requests') return forIds(withoutForgetting(options))
  if (workload === 'renamed-saves') return forStrong(forSaves(options), random.fork('strong'))
  if (workload === 'keeper-upkeep') return forKeeperUpkeep(withoutForgetting(options))
  if (workload === 'keeper-retirement')
    return forKeeperRetirement(
      forMembership(forStrong(options, random.fork('strong')), random),
      random.fork('keepers'),
    )
  if (workload === 'copy-hunt') return forCopyHunt(options, random.fork('copies'))
  const kept = KEEPING_WORKLOADS.has(workload) ? withoutForgetting(options) : options
  const ledgers = workload === 'transfers' ? drawLedgers(random.fork('ledgers'), kept.durability) : []
  const drawn =
    workload === 'renames' || workload === 'upper-case'
      ? forWithdrawals(kept, random.fork('withdrawals'))
      : kept
  return STRONG_WORKLOADS.has(workload) ? forStrong({ ...drawn, ledgers }, random.fork('strong')) : kept
}

/** Withdrawals meet each other where servers are cut off from each other. */
function weatherOf(workload: string, rates: FaultRates): FaultRates {
  if (
    [
      'saves',
      'take-overs',
      'claimed-saves',
      'renamed-saves',
      'containers',
      'repeated-ids',
      'requests',
    ].includes(workload)
  )
    return { ...rates, crash: Math.max(rates.crash, 4), partition: Math.max(rates.partition, 4) }
  return workload === 'withdrawals' || workload === 'renames'
    ? { ...rates, partition: Math.max(rates.partition, 4) }
    : rates
}

/** Disks that keep what they had, yet take long for it, and messages that are faster than they are. */
function forGrantHunt(options: RunOptions, random: SeededRandom): RunOptions {
  const { disk, network, ...drawn } = forWithdrawals(withoutForgetting(options), random)
  const syncUs = random.pick([20_000, 100_000])
  return {
    ...drawn,
    disk: { ...disk, syncUs, maxSyncUs: 10 * syncUs },
    network: { ...network, minLatencyUs: 500, maxLatencyUs: 2_000 },
  }
}

/** Few links are cut except by the hunt itself, and messages are fast: the spender has seen more than the observer. */
function forPartialViewHunt(options: RunOptions, random: SeededRandom): RunOptions {
  const { disk, network, ...drawn } = forWithdrawals(options, random)
  return {
    ...drawn,
    operationsPerSecond: 2,
    backedOnly: false,
    durability: options.durability.map(() => 'group'),
    disk: { ...disk, syncUs: 200, maxSyncUs: 10_000 },
    network: { ...network, minLatencyUs: 500, maxLatencyUs: 2_500, maxJitterUs: 5_000 },
  }
}

/** Durable servers, one of which will have a second process that runs on a copy of its disk. */
function forCopyHunt(options: RunOptions, random: SeededRandom): RunOptions {
  const servers = random.integer(3, 5)
  const copyOf = random.integer(0, servers - 1)
  const names = [...Array.from({ length: servers }, (_, number) => `s${number}`), 'copy']
  const peers = names.map((_, number) =>
    Array.from({ length: servers }, (_, other) => other).filter((other) => other !== number),
  )
  const safetyMs = random.integer(15_000, 30_000)
  const faults = drawFaults(random.fork('faults'), servers, safetyMs, drawFaultRates(random.fork('rates')))
  const { founder: _, ...drawn } = random.chance(0.5) ? forStrong(options, random.fork('strong')) : options
  return {
    ...drawn,
    ...(drawn.node.raft && { founder: 0 }),
    node: { ...drawn.node, formerGraceMs: 3_600_000 }, // As in production: the copy returns before it is folded.
    names,
    peers,
    copyOf,
    safetyMs,
    faults: faults.filter(({ kind }) => HARMLESS_FAULTS.has(kind)),
    core: drawCore(random.fork('core'), servers),
    startSpreadMs: 0,
    durability: names.map(() => 'group'),
    worlds: names.map(() => []),
    places: [{ storage: 'vault', world: undefined }],
    resolvers: drawResolvers(random.fork('resolvers'), names.length),
    depositShare: random.pick([1, 1, 0.7]),
    batchShare: 0,
  }
}

/** Items are conserved exactly only if no disk loses writes and no operator writes off a conflict. */
function forSaves(options: RunOptions): RunOptions {
  const resolvers = options.resolvers.map((choice) => (choice === 'manual' ? 'lower-id' : choice))
  return { ...withoutForgetting(options), resolvers }
}

/** Workloads that need a strong group. */
const STRONG_WORKLOADS: ReadonlySet<string> = new Set([
  'strong',
  ...HUNTS.keys(),
  'transfers',
  'renames',
  'upper-case',
])
/** Workloads whose promises end with what a disk has forgotten. */
const KEEPING_WORKLOADS: ReadonlySet<string> = new Set(['transfers', 'retries', 'reads'])

/**
 * Faults that remove acknowledged entries from a disk at any moment: if a majority of voters lost them, the group would
 * be gone.
 */
const FORGETTING: ReadonlySet<FaultKind> = new Set(['wipe', 'flip-bit'])

/** Without faults that forget: rights lost with a disk would never move again, and no read would find lost writes. */
function withoutForgetting(options: RunOptions): RunOptions {
  const faults = options.faults.filter(({ kind }) => kind !== 'restore' && !FORGETTING.has(kind))
  return { ...options, durability: options.durability.map(() => 'group'), faults }
}

/** All are voters early, short elections and slow messages: many terms, and candidates that meet. */
function forHunt(options: RunOptions, random: SeededRandom): RunOptions {
  const raft = {
    heartbeatMs: 50,
    electionMs: random.pick([200, 400]),
    maxVoters: HUNTS.get(options.workload)!.voters,
    voterGraceMs: options.workload === 'snapshot-hunt' ? 500 : random.pick([500, 30_000]),
  }
  const minLatencyUs = random.pick([500, 10_000, 30_000])
  const isTermHunt = options.workload === 'term-hunt'
  const isDiskHunt = ['lost-disk-hunt', 'older-copy-hunt'].includes(options.workload)
  const isSnapshotHunt = options.workload === 'snapshot-hunt'
  return {
    ...options,
    durability: options.durability.map(() => 'group'),
    peers: options.names.map((_, server) =>
      options.names.map((_, other) => other).filter((other) => other !== server),
    ),
    startSpreadMs: 0,
    safetyMs: isTermHunt || isDiskHunt || options.workload === 'lock-hunt' ? 30_000 : 20_000,
    // Few, so that followers keep up with entries that come one by one.
    operationsPerSecond: isTermHunt ? 6 : 20,
    network: { ...options.network, minLatencyUs, maxLatencyUs: 2 * minLatencyUs, maxJitterUs: 100_000 },
    disk: { ...options.disk, syncUs: random.pick([2_000, 60_000]), maxSyncUs: 300_000 },
    snapshotEveryBytes: 1_000_000,
    batchShare: 0,
    node: { ...options.node, ...(isDiskHunt && { rejoinGraceMs: 500 }), raft },
    ...(isSnapshotHunt && {
      raftSizes: { ...options.raftSizes, compactLogBytes: 1_000, retainedEntries: 1 },
    }),
  }
}

/** Server 0 founds the group, on a disk; disks forget only while the group outlives it (`GroupSurvival`). */
function forStrong(options: RunOptions, random: SeededRandom): RunOptions {
  // A read takes two round trips within twice the election time, as in production.
  const isFar = options.network.maxLatencyUs > 20_000
  const heartbeatMs = isFar ? 150 : random.pick([50, 150, 150])
  const durability = options.durability.map((choice, server) =>
    server === 0 && choice === 'memory' ? 'group' : choice,
  )
  const raft = {
    heartbeatMs,
    electionMs: heartbeatMs * (isFar ? 20 : random.pick([4, 7, 20])),
    maxVoters: random.pick([3, 5]),
    voterGraceMs: random.pick([1_000, 5_000, 30_000]),
  }
  const faults = options.faults.filter(({ kind }) => !FORGETTING.has(kind))
  const raftSizes = drawRaftSizes(random.fork('sizes'))
  const drawn = { ...options, founder: 0, durability, faults, raftSizes }
  if (HUNTS.has(options.workload)) return forHunt({ ...drawn, faults: [] }, random)
  const founderAsks = random.fork('founding').chance(0.3)
  return { ...drawn, founderAsks, node: { ...options.node, raft } }
}

function drawServerCount(random: SeededRandom): number {
  const draw = random.uniform()
  if (draw < 0.9) return random.integer(2, 6)
  return draw < 0.98 ? random.integer(7, 10) : random.integer(11, MAX_SERVERS)
}

function drawDurability(random: SeededRandom, servers: number): DurabilityChoice[] {
  const memoryShare = random.pick([0, 0, 0.3])
  return Array.from({ length: servers }, () =>
    random.chance(memoryShare) ? 'memory' : random.pick(['group', 'sync'] as const),
  )
}

/** All know all, all know the first two, or each knows the one before it. */
function drawPeers(random: SeededRandom, servers: number): number[][] {
  const shape = random.pick(['all', 'all', 'first', 'chain'] as const)
  return Array.from({ length: servers }, (_, number) => {
    const others = Array.from({ length: servers }, (_, other) => other).filter((other) => other !== number)
    if (shape === 'all') return others
    if (shape === 'first') return others.filter((other) => other < 2)
    return others.filter((other) => other === (number + servers - 1) % servers)
  })
}

/** A majority or more, sometimes everyone. */
function drawCore(random: SeededRandom, servers: number): number[] {
  const size = random.integer(Math.min(servers, Math.floor(servers / 2) + 1), servers)
  const numbers = Array.from({ length: servers }, (_, number) => number)
  return random
    .shuffle(numbers)
    .slice(0, size)
    .sort((left, right) => left - right)
}

/** One or two shared storages; sometimes a world that only some servers host. */
function drawPlaces(random: SeededRandom, servers: number): Pick<RunOptions, 'places' | 'worlds'> {
  const places: Place[] = [{ storage: 'vault', world: undefined }]
  if (random.chance(0.4)) places.push({ storage: 'bank', world: undefined })
  if (!random.chance(0.3)) return { places, worlds: Array.from({ length: servers }, () => []) }
  places.push({ storage: 'mine', world: 'nether' })
  const worlds = Array.from({ length: servers }, () => (random.chance(0.6) ? ['nether'] : []))
  return { places, worlds }
}

function drawTimings(random: SeededRandom): NodeTimings {
  return {
    syncIntervalMs: random.pick([200, 1_000, 1_000]),
    checksumIntervalMs: random.pick([2_000, 60_000]),
    rejoinGraceMs: random.pick([500, 2_000]),
    formerGraceMs: random.fork('former').pick([0, 2_000, 10_000]),
    compression: random.chance(0.5),
    // Tiers begin in meshes of three, so that ordinary runs have hubs and edges, and their faults strike both.
    ...(random.fork('tiers').chance(0.4) && { tiersAbove: 2 }),
  }
}
