import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { drawFaultRates, drawFaults, type FaultRates, NO_FAULTS } from '../faults/draw-faults.js'
import type { FaultKind } from '../faults/fault.js'
import { drawRaftSizes } from '../strong/raft-sizes.js'
import { forExpiry } from './expiry-options.js'
import { forAgeing, withFeatures } from './for-ageing.js'
import { forAlone } from './for-alone.js'
import { forAlteredCells, HARMLESS_FAULTS } from './for-altered-cells.js'
import { forBackends, forDistant, forMoves, withRightClocks } from './for-backends.js'
import { DEALS_SERVERS, forDeals } from './for-deals.js'
import { forDisposables } from './for-disposables.js'
import { forEverything, withDiskFaults, withSmallMesh } from './for-everything.js'
import { FACTORY_SERVERS, forFactory } from './for-factory.js'
import { forFounders } from './for-founders.js'
import { forFreeing } from './for-freeing.js'
import { forHistories } from './for-histories.js'
import { forIds } from './for-ids.js'
import { forJoins, JOINS_SERVERS } from './for-joins.js'
import { forMembership, MEMBERSHIP_SERVERS } from './for-membership.js'
import { forRollbacks } from './for-rollbacks.js'
import { forSelfFounding, SELF_FOUNDING_SERVERS } from './for-self-founding.js'
import { forStorageMod, STORAGE_MOD_SERVERS } from './for-storage-mod.js'
import { drawLedgers, forWithdrawals } from './for-withdrawals.js'
import { forCrossings, forWorldHunt, forWorlds } from './for-worlds.js'
import { HUNTS } from './hunts.js'
import { forLastHolderHunt } from './last-holder-options.js'
import { forLongLives } from './long-lives-options.js'
import { drawOptingOut } from './opting-out.js'
import type { RunOptions } from './options.js'
import { drawResolvers } from './resolvers.js'
import { forKeeperRetirement, forKeeperUpkeep } from './with-keepers.js'

type Adjust = (options: RunOptions, random: SeededRandom) => RunOptions

/** How the runs of a workload differ from those that a seed draws. */
interface Shape {
  /** Faults name servers, so their number is fixed before they are drawn. */
  readonly servers?: number
  readonly weather?: (drawn: FaultRates) => FaultRates
  readonly adjust?: Adjust
}

/** Applies the steps in their order. */
const steps =
  (...all: Adjust[]): Adjust =>
  (options, random) =>
    all.reduce((sofar, step) => step(sofar, random), options)
/** Gives a step a random stream of its own, so that a change of one step does not shift the others. */
const using =
  (stream: string, step: Adjust): Adjust =>
  (options, random) =>
    step(options, random.fork(stream))

const strong = using('strong', forStrong)
const withdrawing = using('withdrawals', forWithdrawals)
const ofMembership: Shape = {
  servers: MEMBERSHIP_SERVERS,
  adjust: steps(strong, using('membership', forMembership)),
}
/** Withdrawals meet each other where servers are cut off from each other. */
const withSplits = (rates: FaultRates) => ({ ...rates, partition: Math.max(rates.partition, 4) })
const withCrashes = (rates: FaultRates) => ({ ...withSplits(rates), crash: Math.max(rates.crash, 4) })
const ofSaves: Shape = { weather: withCrashes, adjust: forSaves }
const ofDeals: Shape = { servers: DEALS_SERVERS, adjust: steps(forSaves, strong, using('deals', forDeals)) }
const ofIds: Shape = { weather: withCrashes, adjust: steps(withoutForgetting, forIds) }
const ofRenames = steps(withdrawing, (options) => ({ ...options, ledgers: [] }), strong)
const withLedgers = using('ledgers', (options, random) => ({
  ...options,
  ledgers: drawLedgers(random, options.durability),
}))
const withUnbatchedContainers = using('batched-containers', (options, random) => ({
  ...options,
  withoutBatching: drawOptingOut(options, random),
}))

export const WORKLOAD_SHAPES: Readonly<Record<string, Shape>> = {
  ...Object.fromEntries([...HUNTS.keys()].map((hunt) => [hunt, { adjust: strong }])),
  ageing: {
    servers: 3,
    adjust: steps(strong, using('ageing', forAgeing), using('features', withFeatures)),
  },
  alone: { adjust: using('alone', forAlone) },
  'altered-cells': { adjust: using('altered-cells', forAlteredCells) },
  backends: { adjust: steps(withoutForgetting, using('backends', forBackends)) },
  cheats: { ...ofDeals, weather: withCrashes },
  chests: { adjust: steps(withoutForgetting, strong) },
  'claimed-saves': ofSaves,
  deals: ofDeals,
  disposables: { servers: 3, adjust: steps(strong, using('disposables', forDisposables)) },
  containers: { weather: withCrashes, adjust: steps(withoutForgetting, strong, withUnbatchedContainers) },
  'copy-hunt': { adjust: using('copies', forCopyHunt) },
  crossings: { adjust: steps(withoutForgetting, strong, using('crossings', forCrossings)) },
  distant: { servers: 3, adjust: steps(withoutForgetting, using('backends', forDistant)) },
  engines: ofSaves,
  everything: {
    adjust: steps(
      using('mesh', withSmallMesh),
      forSaves,
      strong,
      using('everything', forEverything),
      using('disks', withDiskFaults),
    ),
  },
  expiry: { adjust: using('expiry', forExpiry) },
  factory: { servers: FACTORY_SERVERS, adjust: steps(forSaves, strong, using('factory', forFactory)) },
  fair: ofSaves,
  failovers: {
    ...ofSaves,
    adjust: steps(
      forSaves,
      using('right-clocks', (options, random) => (random.chance(0.7) ? withRightClocks(options) : options)),
    ),
  },
  // Under a flood of writes only links that stall are of interest: other faults would break them too soon.
  flood: { servers: 3, weather: () => ({ ...NO_FAULTS, partition: 4, 'slow-link': 24 }) },
  'former-hunt': { adjust: using('alone', forAlone) },
  founders: { adjust: using('founders', forFounders) },
  freeing: { adjust: forFreeing },
  'grant-hunt': { adjust: using('withdrawals', forGrantHunt) },
  histories: { servers: 3, adjust: steps(strong, using('histories', forHistories)) },
  items: {
    adjust: (options, random) =>
      random.fork('renames').chance(0.5) ? forFreeing(strong(options, random)) : options,
  },
  joins: { servers: JOINS_SERVERS, adjust: using('joins', forJoins) },
  logins: ofSaves,
  'keeper-retirement': {
    servers: MEMBERSHIP_SERVERS,
    adjust: steps(strong, forMembership, using('keepers', forKeeperRetirement)),
  },
  'keeper-upkeep': { servers: 3, adjust: steps(withoutForgetting, forKeeperUpkeep) },
  'last-holder-hunt': { adjust: steps(withdrawing, forLastHolderHunt) },
  'long-lives': { adjust: using('long-lives', forLongLives) },
  membership: ofMembership,
  moves: { adjust: steps(withoutForgetting, using('backends', forMoves)) },
  'overdraw-hunt': { adjust: using('withdrawals', forPartialViewHunt) },
  'partial-view-hunt': { adjust: using('withdrawals', forPartialViewHunt) },
  reads: { adjust: withoutForgetting },
  'renamed-saves': { weather: withCrashes, adjust: steps(forSaves, strong) },
  renames: { weather: withSplits, adjust: ofRenames },
  'repeated-ids': ofIds,
  'reporter-hunt': ofMembership,
  requests: ofIds,
  'retired-ids': ofMembership,
  retries: { adjust: withoutForgetting },
  rollbacks: { adjust: steps(withoutForgetting, strong, forRollbacks) },
  saves: ofSaves,
  'self-founding': { servers: SELF_FOUNDING_SERVERS, adjust: using('self-founding', forSelfFounding) },
  'storage-mod': {
    servers: STORAGE_MOD_SERVERS,
    adjust: steps(withoutForgetting, strong, using('storage-mod', forStorageMod)),
  },
  strong: { adjust: strong },
  'take-overs': ofSaves,
  backups: ofSaves,
  transfers: { adjust: steps(withoutForgetting, withLedgers, strong) },
  'upper-case': { adjust: ofRenames },
  withdrawals: { weather: withSplits, adjust: withdrawing },
  'world-hunt': { adjust: steps(strong, forWorldHunt) },
  worlds: { adjust: steps(withoutForgetting, strong, forWorlds) },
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

/** A majority or more, sometimes everyone. */
export function drawCore(random: SeededRandom, servers: number): number[] {
  const size = random.integer(Math.min(servers, Math.floor(servers / 2) + 1), servers)
  const numbers = Array.from({ length: servers }, (_, number) => number)
  return random
    .shuffle(numbers)
    .slice(0, size)
    .sort((left, right) => left - right)
}
