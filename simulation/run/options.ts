import type { DormancyLimits, RoundTuning } from '../../src/base/model/tuning.js'
import { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { RaftSizes } from '../../src/consensus/group/raft-sizes.js'
import type { RaftConfigOptions } from '../../src/node/config/config.js'
import type { ServerKind } from '../../src/node/config/kinds.js'
import type { DiskProfile } from '../../src/virtual/disk/store.js'
import type { NetworkProfile } from '../../src/virtual/network/conditions.js'
import { withAmbushes } from '../faults/ambushes.js'
import { drawFaultRates, drawFaults } from '../faults/draw-faults.js'
import type { Fault } from '../faults/fault.js'
import { drawDisk, drawNetwork } from './draw-hardware.js'
import { drawStrangeOffsets } from './expiry-options.js'
import type { SharedStore } from './for-backends.js'
import type { PeerLists } from './for-self-founding.js'
import { HUNTS } from './hunts.js'
import { drawOptingOut } from './opting-out.js'
import { drawResolvers, type ResolverChoice } from './resolvers.js'
import { drawDormancy, withCopiesInTime } from './sleep-sooner.js'
import { WITH_BEATS, withBeats, withoutBeats } from './with-beats.js'
import { KEEPER_VARIANTS, withKeepers } from './with-keepers.js'
import { type LostDisk, WITH_LOST_DISK, withLostDisk, withoutLostDisk } from './with-lost-disk.js'
import { withMembers } from './with-members.js'
import { PACK_VARIANTS, withPacks } from './with-packs.js'
import { WITH_RATIONING, withoutRationing } from './with-rationing.js'
import { WITH_ROUNDS, withoutRounds, withRounds } from './with-rounds.js'
import { WITH_SICK_DISKS, withoutSickDisks, withSickDisks } from './with-sick-disks.js'
import { drawCore, WORKLOAD_SHAPES } from './workload-shapes.js'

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
  /** The addresses in each of those lists, if some are spelled otherwise than their servers advertise them. */
  readonly spellings?: readonly (readonly { readonly peer: number; readonly isOther: boolean }[])[]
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
  /**
   * If this is set, each server gets its kind or none, and `startServer` completes its settings. `keepers` and `nonVoters` then
   * say what the checkers expect of those settings.
   */
  readonly kinds?: readonly (ServerKind | undefined)[]
  /** The servers that run with `keeper: true`. */
  readonly keepers?: readonly number[]
  /** The servers that run with `role: 'member'`. */
  readonly nonVoters?: readonly number[]
  /** Those of them that begin with `standingReport: true`. */
  readonly standingReports?: readonly number[]
  /** The servers that run with `disposable: true`. */
  readonly disposables?: { readonly servers: readonly number[]; readonly retireAfterMs: number }
  /** In `ageing`, all servers keep ledgers, and an operator makes backups, rollbacks and restores of players. */
  readonly hasDesk?: boolean
  /** In `ageing`, some players make deals. */
  readonly hasTraders?: boolean
  /** The most comparisons, and the most operations, of one strong transaction. Default: those of production. */
  readonly mostOperations?: number
  /** Whether the checker `ledger-true` reads the ledger of each server. */
  readonly ledgers: readonly boolean[]
  /** The servers that turn off their ledger, unless the workload reads it. */
  readonly withoutLedger?: readonly number[]
  /** The `Tuning.busyMoves` of all servers, and those that turn off `beats` and `preloadOnTake`. */
  readonly beats?: { readonly without: readonly number[]; readonly busyMoves: number }
  /** Whether the faults include full, slow and hung disks. */
  readonly hasSickDisks?: true
  readonly lostDisk?: LostDisk
  /** When rounds begin and how long they last, and the servers that turn off `rounds`. */
  readonly rounds?: { readonly without: readonly number[]; readonly tuning: RoundTuning }
  /** The servers that turn off `batchContainers`. */
  readonly withoutBatching?: readonly number[]
  /** Whether the games say which of their takes are machines', so that those are rationed. */
  readonly namesMachines?: true
  /** Share of runs in which nothing is withdrawn but what is backed. */
  readonly backedOnly: boolean
  /** A store that all servers share, instead of links or together with them. */
  readonly store?: SharedStore
  /** The server that founds the strong group; undefined: there is none. */
  readonly founder?: number
  /** If this is set, no server has `found`, and `founder` says only that the mesh is to have a group. */
  readonly selfFounding?: PeerLists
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

export function drawRunOptions(seed: number, workload: string): RunOptions {
  if (workload.endsWith(WITH_LOST_DISK))
    return withLostDisk(drawRunOptions(seed, withoutLostDisk(workload)), new SeededRandom(seed).fork('lost'))
  if (workload.endsWith(WITH_SICK_DISKS))
    return withSickDisks(
      drawRunOptions(seed, withoutSickDisks(workload)),
      new SeededRandom(seed).fork('sick'),
    )
  if (workload.endsWith(WITH_ROUNDS))
    return withRounds(drawRunOptions(seed, withoutRounds(workload)), new SeededRandom(seed).fork('rounds'))
  if (workload.endsWith(WITH_RATIONING))
    return { ...drawRunOptions(seed, withoutRationing(workload)), namesMachines: true }
  if (workload.endsWith(WITH_BEATS))
    return withBeats(drawRunOptions(seed, withoutBeats(workload)), new SeededRandom(seed).fork('beats'))
  const plain = KEEPER_VARIANTS.get(workload)
  if (plain) return withKeepers(drawRunOptions(seed, plain), new SeededRandom(seed).fork('keepers'))
  const unpacked = PACK_VARIANTS.get(workload)
  if (unpacked) return withPacks(drawRunOptions(seed, unpacked), new SeededRandom(seed).fork('packs'))
  const options = withMembers(drawForWorkload(seed, workload), new SeededRandom(seed).fork('members'))
  const faults = withAmbushes(options, options.names.length, new SeededRandom(seed).fork('ambushes'))
  const ledgers = new SeededRandom(seed).fork('without-ledger')
  return {
    ...options,
    faults,
    ...(ledgers.chance(0.5) && { withoutLedger: drawOptingOut(options, ledgers) }),
  }
}

function drawForWorkload(seed: number, workload: string): RunOptions {
  const random = new SeededRandom(seed).fork('options')
  const flood = workload === 'flood'
  const shape = WORKLOAD_SHAPES[workload] ?? {}
  const servers = shape.servers ?? HUNTS.get(workload)?.servers ?? drawServerCount(random.fork('servers'))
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
          (shape.weather ?? ((rates) => rates))(drawFaultRates(random.fork('rates'))),
        ),
  }
  return withCopiesInTime(shape.adjust?.(options, random) ?? options)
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
