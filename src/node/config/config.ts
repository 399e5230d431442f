import { withDataDir } from '../../base/model/advised-commands.js'
import { checkClusterId, checkServerId } from '../../base/model/checks.js'
import { ConfigError } from '../../base/model/errors.js'
import { type Logger, silentLogger } from '../../base/model/logger.js'
import { checkWorldId } from '../../base/model/names.js'
import type { Backend } from '../../base/ports/backend.js'
import type { Environment } from '../../base/ports/environment.js'
import { guardLogger } from '../../base/util/host-callback.js'
import { itemSettings } from '../../items/storage/amounts.js'
import type { ConflictResolver } from '../../items/withdrawals/core/resolver.js'
import { MIN_SECRET_BYTES } from '../../mesh/link/link-manager-options.js'
import type { HubWish } from '../../mesh/overlay/core/ranking.js'
import { type BackendSettings, checkBackend, isBackend } from './backend-settings.js'
import { isUnplanned, PLANNED_KIND, type PlannedKind, rolesOfKind, type ServerKind } from './kinds.js'
import { LEDGER_OPTIONS, NODE_OPTIONS } from './node-options.js'
import { type Config, readOptions } from './option-table.js'

/** How durable a write is when its promise resolves, and when it may leave the server. */
export type Durability = 'sync' | 'group' | 'memory'

/** Options of `MeshNode.start()`. docs/reference/options.md has them as a table. */
export interface MeshNodeOptions {
  /** Name of the mesh; servers of another one are refused. */
  readonly clusterId: string
  /** This server's permanent name, unique in the mesh. */
  readonly serverId: string
  /** The mesh secret: at least 16 bytes, the same on every server. Give either this or `secretFile`. */
  readonly secret?: Uint8Array
  /** A file that holds the mesh secret as hex, base64 or base64url. A world-readable file causes a warning. */
  readonly secretFile?: string
  /**
   * The file with the key to which this server's name is bound; the first start creates it. Default: `server.key` in
   * `dataDir`. With neither, each start generates a new key and the name is free whenever the server is down.
   */
  readonly keyFile?: string
  /** True on a server that has joined with an observer's token: it refuses writes, as its peers would. Default false. */
  readonly observer?: boolean
  /**
   * Sets `role`, `keeper`, `standingReport` and `disposable` for one of the usual kinds of server. By default, a server with a
   * `dataDir` keeps rights and may vote, for as long as no server of its mesh is named a keeper.
   */
  readonly kind?: ServerKind
  /**
   * A 'member' does not vote in the strong group, so its absence never costs the majority. Use it for servers that are
   * often off or thrown away. The option can only lower the role that an invitation gave. Default 'voter'.
   */
  readonly role?: 'voter' | 'member'
  /**
   * Whether this server holds the rights to idle items, so that they can be taken while other servers are away. It needs a
   * `dataDir`. By default every lasting server does that may vote, unless this option or `kind` names another one.
   */
  readonly keeper?: boolean
  /**
   * Lets backups, rollbacks and restores of players go by the report that a clean stop leaves, as retirements do for every
   * lasting server, so that they need not wait for its return. In exchange, every start loads nothing, lets logins wait and is not
   * ready until a majority of the voters has answered. It needs `role: 'member'` and a `dataDir`, and does not go with `keeper`.
   * Default false.
   *
   * Each start takes about `rejoinGraceMs` longer. A change of this option takes effect once a start has reached a
   * majority, so keep it until then, even after restoring a backup from before the server had it.
   */
  readonly standingReport?: boolean
  /**
   * Lets the mesh retire this server when it falls silent, as a lost container does. It then never votes, stores a save only
   * once a lasting server holds its writes, and refuses withdrawals outside sessions, containers and the game API. Default false.
   */
  readonly disposable?: boolean
  /**
   * The silence after which a `disposable` server is retired. Keep it above `takeOverSilentAfterMs`. If it is too low, a server
   * that only lags is retired, which ends its sessions. Default 120,000.
   */
  readonly retireAfterMs?: number
  /**
   * Lets the hold of a backup refuse synchronous writes outside sessions, with a retryable OverloadedError. By default they
   * go through, and the backup names them.
   */
  readonly holdAllWrites?: boolean
  /** A mesh with more members than this forms two tiers, hubs and edges. Give all servers the same value. Default 16. */
  readonly tiersAbove?: number
  /** Whether this server becomes a hub in a mesh with tiers: by seniority ('auto', the default), first, or never. */
  readonly hub?: HubWish
  /**
   * Directory of the journal, the snapshots and the server's key. A node without one refuses to start, unless it has a
   * `backend`, or asks for memory with `durability: 'memory'` or `ephemeral`.
   */
  readonly dataDir?: string
  /**
   * Declares that no other process ever runs on a copy of `dataDir`, as with the volume of a container. The server then
   * keeps its items and checkpoints when the directory turns up on another machine. If a copy does run, both can spend
   * the same items. Default false.
   */
  readonly onlyCopy?: boolean
  /**
   * Declares that the platform ends this server's process before it starts another one of its name, as a StatefulSet does. A
   * server that returns with an empty `dataDir` then replaces its former self on another machine too. If the former process
   * does run on, both can spend the same items. Default false.
   */
  readonly onlyProcess?: boolean
  /**
   * Refuses to start on a `dataDir` that turns up in another place, until the operator has put a file named `moved` or
   * `copy` into it. With false it is taken for a copy, which loses its checkpoints and its vote for good. Default true.
   */
  readonly confirmMoves?: boolean
  /**
   * Lets storages that nobody uses sleep in `dataDir` instead of memory. Calls on them stay synchronous and exact.
   * Default true.
   * A storage falls asleep after a minute on a server with much data, unless it has more than 8,192 kinds. `preload`
   * keeps its read out of the game's tick.
   */
  readonly dormantStorages?: boolean
  /** Where to accept connections; port 0 picks a free one. Default: this server only dials. */
  readonly listen?: ListenAddress
  /**
   * What others should dial (`ws://host:port`, or `wss://host/path` of a proxy), where it differs from `listen`.
   * A server warns if it has no such address, or if that does not lead back to it. A private certificate authority
   * needs `NODE_EXTRA_CA_CERTS`. Host names are resolved at every dial.
   */
  readonly advertise?: string
  /** Addresses to dial first (`ws://host:port` or `wss://host/path`); the node learns further ones from the mesh. */
  readonly peers?: readonly string[]
  /**
   * Finds the other servers by a topic, and links to them also through NAT; together with `listen` and `peers`, or
   * instead of them. The default DHT is public. Default: none.
   */
  readonly swarm?: SwarmConfigOptions
  /**
   * A store that servers share, instead of links or together with them: `{ type: 'redis', url: 'redis://10.0.0.5' }`, or a
   * `Backend` of your own. Servers with the same backend need neither `listen` nor `peers`. Default: none.
   */
  readonly backend?: Backend | BackendSettings
  /**
   * A second backend, used while migrating from one to another (docs/guide/backends.md). Both carry all cells.
   * Default: none.
   */
  readonly secondBackend?: Backend | BackendSettings
  /**
   * Where anchors, transfers, renames and locks are stored: in the 'backend', or in a Raft group of the servers
   * ('mesh'). All servers must agree. The default is 'backend' for a server that has
   * only a backend, and 'mesh' for one without; a server with both links and a backend must choose. After
   * `home.move` the journal records the location and this option is ignored.
   */
  readonly strongKeys?: 'backend' | 'mesh'
  /** Worlds whose partitions this server hosts, in addition to the shared one. Default: none. */
  readonly worlds?: readonly string[]
  /**
   * The namespace given to item ids that have none. The default is 'minecraft', so `stone` means `minecraft:stone`.
   * Use the same value on all servers, or one id will mean different items.
   */
  readonly itemNamespace?: string
  /**
   * Decimal places by item id, for currencies and the like: `{ 'shop:coins': 2 }`. Amounts of such an item may be
   * strings such as '12.34'. Use the same value on all servers. Default: none.
   */
  readonly itemScales?: Readonly<Record<string, number>>
  /**
   * How writes are persisted:
   * - 'group' (the default with a `dataDir`): `durable` resolves after the group commit, within a few milliseconds.
   * - 'sync': like 'group', and the awaited withdrawals of sessions wait for that commit too, as all others do.
   * - 'memory': nothing is written to disk, and a restart forgets whatever no other server or backend holds.
   */
  readonly durability?: Durability
  /**
   * The interval between anti-entropy rounds with a random peer. Default 1,000; lower values repair faster but cost
   * traffic.
   */
  readonly syncIntervalMs?: number
  /** The interval between heartbeats. Default 1,000. Detecting a failure takes several intervals. */
  readonly heartbeatIntervalMs?: number
  /** The interval between checksum comparisons with a random peer. Default 60,000. */
  readonly checksumIntervalMs?: number
  /** The silence that the failure detector treats as normal, for example during a GC pause. Default 2,000. */
  readonly acceptablePauseMs?: number
  /**
   * How long after its first link a starting server waits for the others, before it assigns sequence numbers to new writes,
   * founds a group, or is ready without a loaded peer. If it is too low, a restored backup may reuse a sequence number.
   * Default 2,000.
   */
  readonly rejoinGraceMs?: number
  /**
   * How long after starting a server waits before it folds its former replicas into the current one. Default
   * 3,600,000 (one hour). Every server that holds writes of those replicas must have linked with the mesh by then.
   */
  readonly formerGraceMs?: number
  /** How long published events and expired shared state are kept; default 3,600,000 (one hour). */
  readonly retentionMs?: number
  /**
   * Names this server the founder of the mesh's strong (Raft) group, which the others join automatically. Servers that share a
   * list of `peers` need no such name, because they agree on a founder. False keeps this server from being chosen.
   *
   * True is safe to pass at every start, because a server that already belongs to a group stays in it. A server that has
   * lost its journal, or has `peers`, founds a group only when all peers report that none exists. 'without-asking'
   * skips that check, and is meant for a single manual start.
   */
  readonly found?: boolean | 'without-asking'
  /**
   * Accepts that a server without a `dataDir` founds the strong group. Such a group is lost when its server stops,
   * until servers with a `dataDir` have joined it. It implies `durability: 'memory'`.
   */
  readonly ephemeral?: boolean
  /**
   * Forces the strong group to continue with this server as its only voter, after the others are lost for good.
   * Writes that only they had are lost, which the value acknowledges.
   */
  readonly recoverRaft?: 'accept-data-loss'
  /** The strong group: timings and size. */
  readonly raft?: RaftConfigOptions
  /** Decides which of two conflicting provisional withdrawals is confirmed; default: the lower id. */
  readonly resolver?: ConflictResolver
  /**
   * How long operation ids are remembered; default 86,400,000 (a day). Each takes a cell on every server
   * until then.
   */
  readonly operationRetentionMs?: number
  /**
   * Whether this server moves the items of the transfers that it owns; default true. With false the
   * application moves them (`node.transfers.owned()`). Set it alike on all servers, because any server may
   * own any transfer.
   */
  readonly runTransfers?: boolean
  /**
   * Makes attached containers cheaper for the game's thread and the ledger. A transfer moves a second's share of its rate at
   * once, and a container that can wait is looked at once a second. The ledger gets one sum for each container and item when
   * the chunk's save is stored, and does not list those moves until then. Default true.
   */
  readonly batchContainers?: boolean
  /**
   * Lets a busy node gather the writes that nobody awaits into beats, each with one write of the journal and one frame for
   * each peer. Such a write, and the save that follows a move, then begin up to 60 ms later. A node is busy from about ten
   * moves of players a second, and never if it is disposable or has no disk. Default true.
   *
   * A crash can undo that much more play, and just after another server has frozen a save can also wait for a peer's
   * beat of 110 ms. A logout, `session.save()` and any call that awaits a write do not wait for a beat. Servers need
   * not agree on this option.
   */
  readonly beats?: boolean
  /**
   * Makes a player's first take that lacks its rights borrow half of the storage's other kinds too, so that later takes need
   * not wait. The rest follows if the player empties the storage. A crash of this server then puts more items out of reach until it returns.
   * Default true.
   *
   * Two waiting takes of different kinds within a second, each of several items, fetch that many of every other kind.
   * The rights stay until the player leaves, or has moved nothing there for 30 seconds. Nothing is preloaded from a
   * storage of more than 256 kinds, or if another server besides its keeper holds rights to it.
   */
  readonly preloadOnTake?: boolean
  /**
   * In a busy mesh of more than eight servers, lets the moves that nobody awaits travel in rounds of 250 ms, which spares hubs most
   * of their frames. Saves, loans, levels, locks and logouts do not wait for them. Default true.
   */
  readonly rounds?: boolean
  /**
   * The limits of the ledger of the operations on this server (`node.ledger`), or false for none. A server with a `dataDir`
   * keeps one there by default. A server without keeps one only if this is given, with the last 10,000 lines in memory.
   */
  readonly ledger?: LedgerConfigOptions | false
  /**
   * Whether a running node keeps the process alive. Default true. With false, neither links nor pending promises
   * hold the process open, so it may exit in the middle of an `await` and lose its latest writes unless `stop` was
   * called. The process always stays alive while `start` and `stop` run.
   */
  readonly keepProcessAlive?: boolean
  /** Whether large frames are compressed. Default true. */
  readonly compression?: boolean
  /**
   * Receives the node's log messages, and may be a pino logger. Without one, only failed saves and misuse are reported,
   * as process warnings.
   */
  readonly logger?: Logger
  /** Time, randomness, network and disk; default the real ones. The simulator passes its own. */
  readonly environment?: Environment
}

/** An address to listen on. */
export interface ListenAddress {
  /** The host name or address of the interface. With a wildcard such as 0.0.0.0, also set `advertise`. */
  readonly host: string
  /** TCP port; 0 picks a free one. */
  readonly port: number
}

/** How servers find each other over a DHT. */
export interface SwarmConfigOptions {
  /**
   * The rendezvous topic: at least 16 unguessable characters, the same on all servers. It does not change with the
   * mesh secret. Knowing the topic gives no access to the mesh, but does reveal which servers are in it.
   */
  readonly topic: string
  /**
   * The DHT bootstrap nodes (`host:port`), such as those run by `silo-mesh dht`. Default: Hyperswarm's public nodes.
   */
  readonly dht?: readonly string[]
  /** UDP port. Default: a free one. */
  readonly port?: number
}

/** How much of the ledger is kept. */
export interface LedgerConfigOptions {
  /** How long lines are kept, in milliseconds of running time; default 604,800,000 (a week). */
  readonly retentionMs?: number
  /**
   * The approximate size limit of the ledger's files, at least 65,536. Default 67,108,864. The oldest lines are
   * deleted first. The lines of machines have a separate budget of the same size.
   */
  readonly maxBytes?: number
  /**
   * On a keeper, the approximate size limit of its copies of all other servers' lines, at least 65,536. Default 268,435,456.
   * The copies that arrived first are deleted first.
   */
  readonly maxCopiedBytes?: number
}

/** Timings and size of the strong group. Use the same values on all servers. */
export interface RaftConfigOptions {
  /** Time between the leader's heartbeats, in milliseconds; default 150. Higher: slower failover. */
  readonly heartbeatMs?: number
  /** The minimum election timeout, at least four heartbeats. Default 1,000. */
  readonly electionMs?: number
  /** The maximum number of voters, which must be odd. Default 5. All other servers are learners. */
  readonly maxVoters?: number
  /** A voter that has been unreachable for so long is replaced by a learner; default 30,000. */
  readonly voterGraceMs?: number
}

type GivenOptions = Omit<Config<typeof NODE_OPTIONS>, 'environment'>

/** Options with every default in place. */
export type CheckedOptions = Omit<
  Config<typeof NODE_OPTIONS>,
  'durability' | 'environment' | 'ledger' | 'strongKeys'
> & {
  readonly durability: Durability
  readonly ledger: Config<typeof LEDGER_OPTIONS> | undefined
  readonly strongKeys: 'backend' | 'mesh'
  /** What to tell the operator about options that are doubtful or without effect. */
  readonly warnings: readonly string[]
  /** Whether the server keeps rights and may vote while its mesh has no named keeper. `keeper` and `role` apply once it has one. */
  readonly isUnplanned: boolean
  /** Whether the data directory has the mark of a server that was restored without its mesh. */
  readonly isRestoredAlone?: boolean
}

/** The checked options, with backend settings replaced by opened backends. */
export type NodeConfig = Omit<CheckedOptions, 'backend' | 'secondBackend'> & {
  readonly backend: Backend | undefined
  readonly secondBackend: Backend | undefined
}

/** Checks options and fills in defaults. @throws ConfigError that names the field. */
export function checkOptions(options: MeshNodeOptions & PlannedKind): CheckedOptions {
  const { environment: _, ...given } = readOptions(NODE_OPTIONS, options)
  const durability = given.durability ?? (given.dataDir === undefined ? 'memory' : 'group')
  const strongKeys = placeOfKeys(given)
  const logger =
    given.logger === silentLogger
      ? silentLogger
      : guardLogger(given.logger, (message) => withDataDir(message, given.dataDir))
  const kind = given.kind ?? options[PLANNED_KIND]
  const implied = rolesOfKind(kind, options) ?? (given.disposable && ({ role: 'member' } as const))
  const roles = { ...implied, isUnplanned: isUnplanned(options) }
  const advertise = given.listen && given.advertise
  const warnings = addressWarnings(given)
  const ledger = ledgerOf(given)
  const config = { ...given, ...roles, advertise, durability, ledger, strongKeys, logger, warnings }
  const worlds = checkNames(config)
  checkTogether(config)
  requirePlaceForData(given)
  for (const backend of [config.backend, config.secondBackend])
    if (backend && !isBackend(backend)) checkBackend(backend)
  return { ...config, worlds }
}

function ledgerOf({ dataDir, ledger }: GivenOptions): CheckedOptions['ledger'] {
  if (ledger === false) return undefined
  return ledger ?? (dataDir === undefined ? undefined : readOptions(LEDGER_OPTIONS, {}))
}

/** A forgotten `dataDir` would otherwise show only at the first restart, when everything is gone. @throws ConfigError */
function requirePlaceForData({ backend, dataDir, durability, ephemeral }: GivenOptions): void {
  if (dataDir === undefined && !backend && durability !== 'memory' && !ephemeral)
    throw new ConfigError(
      "dataDir: this node has nowhere to keep its data, so a restart would forget it. Give a dataDir, or accept that with durability: 'memory'",
    )
}

/** These are no errors, because the server still works by dialling, and a stored config.json may have either. */
function addressWarnings({ advertise, listen }: GivenOptions): string[] {
  if (listen && advertise === undefined && isEveryInterface(listen.host))
    return [
      `this server listens on ${listen.host} without advertise, so no peer can learn where to dial it: set advertise to the address that others dial`,
    ]
  if (advertise !== undefined && !listen)
    return ['advertise has no effect, because this server does not listen: set listen as well, or remove it']
  return []
}

/** Matches 0.0.0.0 and ::, however many zeros are written. */
function isEveryInterface(host: string): boolean {
  return /^\[?[0.:]+\]?$/.test(host)
}

/** Decides where the strong keys live. @throws ConfigError if a guess could split the mesh */
function placeOfKeys({ backend, listen, peers, strongKeys, swarm }: GivenOptions): 'backend' | 'mesh' {
  if (strongKeys === 'backend' && !backend) throw new ConfigError("strongKeys: 'backend' needs a backend")
  if (strongKeys || !backend) return strongKeys ?? 'mesh'
  if (listen || swarm || peers.length > 0) {
    throw new ConfigError(
      "strongKeys: a server with links and a backend must say where they are: 'backend' if all servers share it, or else 'mesh'",
    )
  }
  return 'backend'
}

/** Checks options that depend on each other. @throws ConfigError */
function checkTogether(config: CheckedOptions): void {
  const { secret, secretFile, durability, dataDir, raft } = config
  const { found, ephemeral, recoverRaft } = config
  if ((secret === undefined) === (secretFile === undefined)) {
    throw new ConfigError('exactly one of secret and secretFile is needed')
  }
  if (secret && secret.length < MIN_SECRET_BYTES) {
    throw new ConfigError(`secret: at least ${MIN_SECRET_BYTES} bytes, got ${secret.length}`)
  }
  if ((durability === 'memory') !== (dataDir === undefined)) {
    throw new ConfigError("dataDir goes with durability 'sync' or 'group', and 'memory' goes without one")
  }
  if (raft.electionMs < 4 * raft.heartbeatMs)
    throw new ConfigError('raft.electionMs: at least four times raft.heartbeatMs')
  if (raft.maxVoters % 2 === 0) throw new ConfigError('raft.maxVoters: an odd number')
  if (config.swarm && !config.keepProcessAlive) {
    throw new ConfigError(
      'keepProcessAlive: the UDP sockets of the swarm keep the process alive: leave it true',
    )
  }
  if (config.secondBackend && !config.backend)
    throw new ConfigError('secondBackend: there is no first backend; give this one as backend')
  if (found && recoverRaft) throw new ConfigError('found and recoverRaft exclude each other')
  if (config.observer && (dataDir === undefined || found || config.backend || config.worlds.length > 0))
    throw new ConfigError(
      'observer: it needs a dataDir, and has no backend, hosts no world and founds no group',
    )
  if (config.keeper && (dataDir === undefined || config.observer))
    throw new ConfigError(
      'keeper: it holds rights for the others, so it needs a dataDir and cannot be an observer',
    )
  if (
    config.standingReport &&
    (config.role !== 'member' || dataDir === undefined || config.keeper || config.observer)
  )
    throw new ConfigError(
      "standingReport: it is for a server that is often stopped, so it needs role 'member' and a dataDir, and cannot be a keeper or an observer",
    )
  if (
    config.disposable &&
    (found || recoverRaft || config.keeper || config.observer || config.standingReport)
  )
    throw new ConfigError(
      'disposable: the mesh must be able to do without this server, so it does not go with found, recoverRaft, keeper, observer or standingReport',
    )
  if (config.disposable && config.strongKeys === 'backend')
    throw new ConfigError(
      "disposable: only the leader of the Raft group retires such servers, so it needs strongKeys 'mesh'",
    )
  if (config.standingReport && found)
    throw new ConfigError('standingReport: a founder votes, so found a mesh with another server')
  if (config.onlyCopy && dataDir === undefined) throw new ConfigError('onlyCopy: it needs a dataDir')
  if (config.onlyProcess && dataDir === undefined) throw new ConfigError('onlyProcess: it needs a dataDir')
  if (found && dataDir === undefined && !ephemeral)
    throw new ConfigError(
      'found: without a dataDir, the Raft group is forgotten at the next start. Give a dataDir, or accept that with ephemeral: true',
    )
  if (ephemeral && dataDir !== undefined) throw new ConfigError('ephemeral: goes without a dataDir')
}

function checkNames({ clusterId, serverId, worlds, itemNamespace, itemScales }: CheckedOptions): string[] {
  try {
    checkClusterId(clusterId)
    checkServerId(serverId)
    itemSettings(itemNamespace, itemScales)
    return worlds.map(checkWorldId)
  } catch (error) {
    throw new ConfigError((error as Error).message, { cause: error })
  }
}

/** Whether the server has a disk on which the mesh relies. */
export function isLasting({ dataDir, disposable, observer }: NodeConfig): boolean {
  return dataDir !== undefined && !disposable && !observer
}
