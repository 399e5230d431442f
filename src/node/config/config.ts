import { checkClusterId, checkServerId } from '../../base/model/checks.js'
import { ConfigError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import { checkWorldId } from '../../base/model/names.js'
import type { Backend } from '../../base/ports/backend.js'
import type { Environment } from '../../base/ports/environment.js'
import { guardLogger } from '../../base/util/host-callback.js'
import { itemSettings } from '../../items/storage/amounts.js'
import type { ConflictResolver } from '../../items/withdrawals/core/resolver.js'
import { MIN_SECRET_BYTES } from '../../mesh/link/link-manager-options.js'
import { type BackendSettings, checkBackend, isBackend } from './backend-settings.js'
import { NODE_OPTIONS } from './node-options.js'
import { type Config, readOptions } from './option-table.js'

/** How durable a write is when its promise resolves, and when it may leave the server. */
export type Durability = 'sync' | 'group' | 'memory'

/** Options of `MeshNode.start()`. docs/reference/options.md has them as a table. */
export interface MeshNodeOptions {
  /** Name of the mesh; servers of another one are refused. */
  readonly clusterId: string
  /** Lasting name of this server, unique in the mesh. */
  readonly serverId: string
  /** The mesh secret, at least 16 bytes; every server of the mesh has the same. Either this … */
  readonly secret?: Uint8Array
  /** … or a file that holds it as text (hex or base64url). A file that every user may read is refused. */
  readonly secretFile?: string
  /**
   * File with the key that owns this server's name. The first start makes it. Default: `server.key` in `dataDir`. Without
   * both, the key is new at every start, and the name is free whenever the server is gone.
   */
  readonly keyFile?: string
  /** True on a server that has joined with an observer's token: it refuses writes, as its peers would. Default false. */
  readonly observer?: boolean
  /** The highest protocol version that this server offers; default 5. With 4 the mesh can go back to an older program. */
  readonly protocolVersion?: number
  /** Directory of the journal, the snapshots and the server's key. Default: none, everything is in memory. */
  readonly dataDir?: string
  /** Where to accept connections; port 0 picks a free one. Default: this server only dials. */
  readonly listen?: ListenAddress
  /** What others should dial (`ws://host:port`, or `wss://host/path` of a proxy), where it differs from `listen`. */
  readonly advertise?: string
  /** Addresses to dial first (`ws://host:port` or `wss://host/path`); the node learns further ones from the mesh. */
  readonly peers?: readonly string[]
  /**
   * Finds the other servers by a topic, and links to them also through NAT; together with `listen` and `peers`, or
   * instead of them. It needs the package `hyperdht`. Default: none.
   */
  readonly swarm?: SwarmConfigOptions
  /**
   * A store that servers share, instead of links or together with them: `{ type: 'redis', url: 'redis://10.0.0.5' }`, or a
   * `Backend` of your own. Servers with the same backend need neither `listen` nor `peers`. Default: none.
   */
  readonly backend?: Backend | BackendSettings
  /** A further backend, for the time of a move from one to the other: docs/guide/backends.md. Both carry all cells. Default: none. */
  readonly secondBackend?: Backend | BackendSettings
  /**
   * Where anchors, transfers, renames and locks are: in the `backend`, or with the servers of the 'mesh', of which one must
   * found the strong group. All servers must say the same. Default: 'backend' for a server that has only a backend, 'mesh' for one
   * without. A server with both must say it. After `home.move` the journal knows the place, and this option no longer counts.
   */
  readonly strongKeys?: 'backend' | 'mesh'
  /** Worlds whose partitions this server hosts, in addition to the shared one. Default: none. */
  readonly worlds?: readonly string[]
  /**
   * The namespace of item ids without one; default 'minecraft', so that `stone` is `minecraft:stone`. Give all servers
   * the same: otherwise one text is another item on each.
   */
  readonly itemNamespace?: string
  /**
   * Decimals of money and the like, by item id: `{ 'shop:coins': 2 }`. Amounts of such an item may be texts like '12.34'.
   * Default: none. Give all servers the same.
   */
  readonly itemScales?: Readonly<Record<string, number>>
  /**
   * 'group' (default with a dataDir): `durable` resolves after the group commit, a few milliseconds at most.
   * 'sync': the same, and `withdraw`, the write that is awaited, waits for it. 'memory': no disk.
   */
  readonly durability?: Durability
  /** Anti-entropy with a random peer this often; default 1,000. Lower: faster repair, more traffic. */
  readonly syncIntervalMs?: number
  /** Heartbeats this often; default 1,000. Failure detection takes a handful of these. */
  readonly heartbeatIntervalMs?: number
  /** Checksums are compared with a random peer this often; default 60,000. */
  readonly checksumIntervalMs?: number
  /** A silence that is normal for this network of game servers; default 2,000. */
  readonly acceptablePauseMs?: number
  /** How long after its first link a restarted server waits before it numbers new writes; default 2,000. */
  readonly rejoinGraceMs?: number
  /**
   * So long after its start a server folds what it wrote as former replicas into its present one; default 3,600,000
   * (one hour). By then every server that holds some of it must have been linked with one that is there.
   */
  readonly formerGraceMs?: number
  /** How long published events and expired shared state are kept; default 3,600,000 (one hour). */
  readonly retentionMs?: number
  /**
   * True on the one server that founds the mesh's strong group; all others join it by themselves. A group is founded
   * once, so a program may say it at every start. A server that belongs to a group goes on in it. One that has lost its
   * journal, or has `peers`, founds a group only when all of them say that there is none. 'without-asking' founds one
   * at once, unless this server belongs to one: for a single start, by hand.
   */
  readonly found?: boolean | 'without-asking'
  /**
   * True on a server without a `dataDir` that founds the strong group. Such a group ends with its server, until servers
   * with a `dataDir` have joined it.
   */
  readonly ephemeral?: boolean
  /**
   * Gives up the other voters of the strong group, which are lost for good, and continues alone. Writes that
   * only they had are lost; the value says that the operator accepts this.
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
   * Keeps a ledger of the operations on this server (`node.ledger`). It is in the data directory; without
   * one, the last 10,000 lines are in memory. Default: no ledger.
   */
  readonly ledger?: LedgerConfigOptions
  /**
   * Whether the process stays alive until the node has stopped; default true. False: nothing of a running node keeps
   * it alive, neither links nor pending promises. So it may end in the middle of an `await`, and without `stop` the
   * last moments' writes may be lost. While `start` and `stop` run the process stays alive in any case.
   */
  readonly keepProcessAlive?: boolean
  /** Compress large frames; default true. */
  readonly compression?: boolean
  /** Gets what the node logs; default silent. A pino logger fits. */
  readonly logger?: Logger
  /** Time, randomness, network and disk; default the real ones. The simulator passes its own. */
  readonly environment?: Environment
}

/** An address to listen on. */
export interface ListenAddress {
  /** Host name or address of the interface. For every interface, such as 0.0.0.0, set `advertise` too. */
  readonly host: string
  /** TCP port; 0 picks a free one. */
  readonly port: number
}

/** How servers find each other over a DHT. */
export interface SwarmConfigOptions {
  /**
   * What the servers of the mesh meet under: at least 16 characters that nobody can guess, the same on all servers. It
   * stays when the mesh secret changes. It is no secret that protects the mesh: who knows it can see who is there.
   */
  readonly topic: string
  /** DHT nodes to begin with (`host:port`), such as those of `silo-mesh dht`. Default: the public ones of Hyperswarm. */
  readonly dht?: readonly string[]
  /** UDP port. Default: a free one. */
  readonly port?: number
}

/** How much of the ledger is kept. */
export interface LedgerConfigOptions {
  /** How long lines are kept, in milliseconds of running time; default 604,800,000 (a week). */
  readonly retentionMs?: number
  /**
   * About the most bytes of the ledger's files; default 67,108,864, at least 65,536. The oldest lines go
   * first.
   */
  readonly maxBytes?: number
}

/** Timings and size of the strong group. Use the same values on all servers. */
export interface RaftConfigOptions {
  /** Time between the leader's heartbeats, in milliseconds; default 150. Higher: slower failover. */
  readonly heartbeatMs?: number
  /**
   * Shortest silence of the leader after which a voter starts an election; default 1,000, at least four
   * heartbeats.
   */
  readonly electionMs?: number
  /** Most voters, odd; default 5. The other servers are learners. */
  readonly maxVoters?: number
  /** A voter that has been unreachable for so long is replaced by a learner; default 30,000. */
  readonly voterGraceMs?: number
}

/** Options with every default in place. */
export type CheckedOptions = Omit<
  Config<typeof NODE_OPTIONS>,
  'durability' | 'environment' | 'strongKeys'
> & {
  readonly durability: Durability
  readonly strongKeys: 'backend' | 'mesh'
}

/** The same, with the backend itself in place of its settings. */
export type NodeConfig = Omit<CheckedOptions, 'backend' | 'secondBackend'> & {
  readonly backend: Backend | undefined
  readonly secondBackend: Backend | undefined
}

/** Checks options and fills in defaults. @throws ConfigError that names the field. */
export function checkOptions(options: MeshNodeOptions): CheckedOptions {
  const { environment: _, ...given } = readOptions(NODE_OPTIONS, options)
  const durability = given.durability ?? (given.dataDir === undefined ? 'memory' : 'group')
  const strongKeys = placeOfKeys(given)
  const config = { ...given, durability, strongKeys, logger: guardLogger(given.logger) }
  const worlds = checkNames(config)
  checkTogether(config)
  for (const backend of [config.backend, config.secondBackend])
    if (backend && !isBackend(backend)) checkBackend(backend)
  return { ...config, worlds }
}

/** @throws ConfigError where a guess could split the mesh */
function placeOfKeys({
  backend,
  listen,
  peers,
  strongKeys,
  swarm,
}: Omit<Config<typeof NODE_OPTIONS>, 'environment'>): 'backend' | 'mesh' {
  if (strongKeys === 'backend' && !backend) throw new ConfigError("strongKeys: 'backend' needs a backend")
  if (strongKeys || !backend) return strongKeys ?? 'mesh'
  if (listen || swarm || peers.length > 0) {
    throw new ConfigError(
      "strongKeys: a server with links and a backend must say where they are: 'backend' if all servers share it, or else 'mesh'",
    )
  }
  return 'backend'
}

/** Hosts that mean every interface; nobody can dial them. */
const WILDCARDS = ['0.0.0.0', '::', '[::]']

/** Checks options that depend on each other. @throws ConfigError */
function checkTogether(config: CheckedOptions): void {
  const { secret, secretFile, durability, dataDir, listen, advertise, raft } = config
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
  if (advertise !== undefined && !listen) {
    throw new ConfigError(
      'advertise: this server does not listen, so nobody could reach it there: set listen as well',
    )
  }
  if (listen && advertise === undefined && WILDCARDS.includes(listen.host)) {
    throw new ConfigError(
      `listen.host: ${listen.host} is every interface: set advertise to the address that others dial`,
    )
  }
  if (config.swarm && !config.keepProcessAlive) {
    throw new ConfigError(
      'keepProcessAlive: the UDP sockets of the swarm keep the process alive: leave it true',
    )
  }
  if (config.secondBackend && !config.backend)
    throw new ConfigError('secondBackend: there is no first one: give it as backend')
  if (found && recoverRaft) throw new ConfigError('found and recoverRaft exclude each other')
  if (found && dataDir === undefined && !ephemeral) {
    throw new ConfigError(
      'found: without a dataDir the strong group is forgotten at the next start: give one, or accept that with ephemeral: true',
    )
  }
  if (config.observer && (dataDir === undefined || found || config.backend || config.worlds.length > 0))
    throw new ConfigError(
      'observer: it needs a dataDir, and has no backend, hosts no world and founds no group',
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
