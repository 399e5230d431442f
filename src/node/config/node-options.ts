import * as v from 'valibot'
import { MAX_SCALE } from '../../base/model/decimal.js'
import { DEFAULT_NAMESPACE } from '../../base/model/items/item-id.js'
import { type Logger, silentLogger } from '../../base/model/logger.js'
import { RETIRE_AFTER_MS } from '../../base/model/timings.js'
import type { Backend } from '../../base/ports/backend.js'
import type { Environment } from '../../base/ports/environment.js'
import { urlForMessage } from '../../base/util/secret-text.js'
import { type ConflictResolver, lowerIdResolver } from '../../items/withdrawals/core/resolver.js'
import { MAX_LINKS } from '../../mesh/link/link-manager-options.js'
import { DEFAULT_TIERS_ABOVE, HUB_WISHES } from '../../mesh/overlay/core/ranking.js'
import { BACKEND_OPTIONS, isBackend } from './backend-settings.js'
import type {
  LedgerConfigOptions,
  ListenAddress,
  MeshNodeOptions,
  RaftConfigOptions,
  SwarmConfigOptions,
} from './config.js'
import type { OptionTable } from './option-table.js'

const DAY_MS = 24 * 60 * 60 * 1000
export const MAX_RETENTION_MS = 10 * 366 * DAY_MS
const MAX_PEERS = 256
/** Worlds that one server may host. */
export const MAX_WORLDS = 256

const milliseconds = (least: number, most = DAY_MS) =>
  v.pipe(v.number(), v.integer(), v.minValue(least), v.maxValue(most))
/** Retention periods for ledgers and operation ids may be as long as years. */
const retention = milliseconds(500, MAX_RETENTION_MS)
const text = v.pipe(v.string(), v.nonEmpty())
const address = v.pipe(
  v.string(),
  v.check(
    isAddress,
    ({ input }) =>
      `${JSON.stringify(urlForMessage(input))} must look like ws://host:port or wss://host/path, with an IPv6 host in brackets`,
  ),
)

const ADDRESS = /^(wss?):\/\/(?:\[[0-9a-fA-F:.]+\]|[^\s/:@?#[\]]+)(?::(\d{1,5}))?(?:\/[^\s?#]*)?$/

/** Whether an address can be dialled. Only wss://, which implies a proxy, has a default port (443). */
function isAddress(text: string): boolean {
  const [, scheme, port = scheme === 'wss' ? '443' : undefined] = ADDRESS.exec(text) ?? []
  return isPort(port) && URL.canParse(text)
}

const dhtAddress = v.pipe(
  v.string(),
  v.regex(/^[^\s:/@?#[\]]+:\d{1,5}$/, 'must look like host:port, with a name or an IPv4 address'),
  v.check((text) => isPort(text.slice(text.lastIndexOf(':') + 1)), 'the port is from 1 to 65535'),
)

function isPort(text: string | undefined): boolean {
  return Number(text) >= 1 && Number(text) <= 65_535
}

const LOG_LEVELS = ['debug', 'info', 'warn', 'error'] as const

function hasMethods(value: unknown, names: readonly string[]): boolean {
  if (typeof value !== 'object' || value === null) return false
  return names.every((name) => typeof (value as Record<string, unknown>)[name] === 'function')
}

const LISTEN_OPTIONS = {
  host: { schema: text, required: true, inFile: true, meaning: 'name or address of an interface' },
  port: {
    schema: v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(65_535)),
    required: true,
    inFile: true,
    meaning: 'port; 0 picks a free one',
  },
} as const satisfies OptionTable<ListenAddress>

const MIN_TOPIC_LENGTH = 16
const MAX_TOPIC_LENGTH = 256
const MAX_DHT_ADDRESSES = 16

const SWARM_OPTIONS = {
  topic: {
    schema: v.pipe(
      v.string(),
      v.regex(/^[\x21-\x7e]+$/, 'printable characters without spaces expected'),
      v.minLength(MIN_TOPIC_LENGTH),
      v.maxLength(MAX_TOPIC_LENGTH),
    ),
    required: true,
    inFile: true,
    meaning:
      'rendezvous topic, the same on all servers: at least 16 unguessable characters; it does not change with the mesh secret',
  },
  dht: {
    schema: v.pipe(v.array(dhtAddress), v.maxLength(MAX_DHT_ADDRESSES)),
    default: [],
    inFile: true,
    meaning:
      'host:port of DHT nodes to begin with, such as those of the command `dht`; without any, the public ones',
  },
  port: {
    schema: v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(65_535)),
    default: 0,
    inFile: true,
    meaning: 'UDP port; 0 picks a free one',
  },
} as const satisfies OptionTable<SwarmConfigOptions>

const RAFT_OPTIONS = {
  heartbeatMs: {
    schema: milliseconds(10),
    default: 150,
    unit: 'ms',
    meaning: "time between the leader's heartbeats",
    tooHigh: 'slow failover',
  },
  electionMs: {
    schema: milliseconds(40),
    default: 1_000,
    unit: 'ms',
    meaning:
      'shortest silence of the leader after which a voter starts an election; at least four heartbeats',
    tooLow: 'elections without need',
    tooHigh: 'slow failover',
  },
  maxVoters: {
    schema: v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(15)),
    default: 5,
    meaning: 'maximum number of voters, which must be odd; all other servers are learners',
    tooHigh: 'slow strong writes',
  },
  voterGraceMs: {
    schema: milliseconds(0),
    default: 30_000,
    unit: 'ms',
    meaning: 'a voter that has been unreachable for this long is replaced by a learner',
    tooLow: 'voters change at every restart',
  },
} as const satisfies OptionTable<RaftConfigOptions>

export const LEDGER_OPTIONS = {
  retentionMs: {
    schema: retention,
    default: 7 * DAY_MS,
    unit: 'ms',
    inFile: true,
    meaning: 'how long lines are kept',
  },
  maxBytes: {
    schema: v.pipe(v.number(), v.safeInteger(), v.minValue(64 * 1024)),
    default: 64 * 1024 * 1024,
    unit: 'bytes',
    inFile: true,
    meaning:
      'approximate size limit of the ledger files, with as much again for the lines of machines; the oldest lines are deleted first',
  },
  maxCopiedBytes: {
    schema: v.pipe(v.number(), v.safeInteger(), v.minValue(64 * 1024)),
    default: 256 * 1024 * 1024,
    unit: 'bytes',
    inFile: true,
    meaning: "on a keeper, approximate size limit of its copies of all other servers' lines",
  },
} as const satisfies OptionTable<LedgerConfigOptions>

/** All options of a node. A row here and a line in `MeshNodeOptions` are all that a new option takes. */
export const NODE_OPTIONS = {
  clusterId: {
    schema: v.string(),
    required: true,
    inFile: true,
    flag: '-c, --cluster <id>',
    meaning: 'name of the mesh; servers of another one are refused',
  },
  serverId: {
    schema: v.string(),
    required: true,
    inFile: true,
    flag: '-s, --server <id>',
    meaning: 'permanent name of this server, unique in the mesh',
  },
  secret: {
    schema: v.instance(Uint8Array, 'bytes expected, such as Buffer.from(text)'),
    meaning: 'the mesh secret, at least 16 bytes; either this or secretFile',
  },
  secretFile: {
    schema: text,
    inFile: 'relative to this directory; keep it at mode 0600',
    meaning: 'file with the mesh secret (hex, base64 or base64url)',
  },
  keyFile: {
    schema: text,
    meaning: "file with the server's own key, made at the first start; without one, server.key in dataDir",
  },
  observer: {
    schema: v.boolean(),
    default: false,
    inFile: true,
    meaning: "true on a server that has joined with an observer's token: it only reads",
  },
  kind: {
    schema: v.picklist(['keeper', 'game', 'occasional', 'disposable']),
    inFile: true,
    meaning:
      "sets the next four options: 'keeper' for a server that stays up, 'game' for an ordinary one, 'occasional' for one that is often off, and 'disposable' for one that may vanish with its disk; without it, a lasting server keeps rights and may vote while no other is named a keeper",
  },
  role: {
    schema: v.picklist(['voter', 'member']),
    default: 'voter',
    inFile: true,
    meaning:
      "'member' on a server that is often off or thrown away, so that it does not vote; a server that was invited as a non-voter stays one",
  },
  keeper: {
    schema: v.boolean(),
    inFile: true,
    meaning:
      'true on two or more servers that stay up, which then get the rights to idle items; without it on any, all lasting servers that may vote share them',
  },
  standingReport: {
    schema: v.boolean(),
    default: false,
    inFile: true,
    meaning:
      'true on a non-voter that is often stopped, so that backups and rollbacks need not wait for it; it then cannot start or take logins without a majority of the voters',
  },
  disposable: {
    schema: v.boolean(),
    default: false,
    inFile: true,
    meaning:
      'true on a server that may vanish with its disk; the mesh retires it when it falls silent, and it saves only what a lasting server holds',
  },
  retireAfterMs: {
    schema: milliseconds(1_000),
    default: RETIRE_AFTER_MS,
    unit: 'ms',
    inFile: true,
    meaning: 'the silence after which the mesh retires this server if it is disposable',
    tooLow: 'a server that only lags is retired, which ends its sessions',
  },
  holdAllWrites: {
    schema: v.boolean(),
    default: false,
    inFile: true,
    meaning:
      'true to refuse synchronous writes outside sessions while a backup holds the mesh; otherwise they go through, and the backup names them',
  },
  tiersAbove: {
    schema: v.pipe(v.number(), v.integer(), v.minValue(2), v.maxValue(MAX_LINKS)),
    default: DEFAULT_TIERS_ABOVE,
    inFile: true,
    meaning: 'a mesh with more members than this forms two tiers, hubs and edges; the same on all servers',
  },
  hub: {
    schema: v.picklist(HUB_WISHES),
    default: 'auto',
    inFile: true,
    meaning:
      "whether this server becomes a hub in a mesh with tiers: 'auto' (by seniority), 'prefer' or 'never'",
  },
  dataDir: {
    schema: text,
    meaning:
      "directory of the journal, the snapshots and the server's key; a server without one needs a backend, or durability 'memory'",
  },
  onlyCopy: {
    schema: v.boolean(),
    default: false,
    inFile: true,
    meaning:
      'true if no other process ever runs on a copy of the data directory, as with the volume of a Docker container or pod',
  },
  onlyProcess: {
    schema: v.boolean(),
    default: false,
    inFile: true,
    meaning:
      'true if the platform ends a process before it starts another of its name, so that an empty server may replace its former self on another machine',
  },
  confirmMoves: {
    schema: v.boolean(),
    default: true,
    inFile: true,
    meaning:
      'whether a start in another place is refused until the data directory holds a file named `moved` or `copy`; with false, it counts as a copy',
  },
  dormantStorages: {
    schema: v.boolean(),
    default: true,
    inFile: true,
    meaning: 'whether storages that nobody uses sleep in the data directory instead of memory',
  },
  listen: {
    fields: LISTEN_OPTIONS,
    inFile: true,
    flag: '-l, --listen <host:port>',
    meaning: 'where it accepts links; a server that listens nowhere only dials',
  },
  advertise: {
    schema: address,
    inFile: true,
    flag: '--advertise <ws://host:port>',
    meaning:
      'what others dial, where it differs from listen (0.0.0.0, NAT, Docker); wss://host/path behind a proxy',
  },
  peers: {
    schema: v.pipe(v.array(address), v.maxLength(MAX_PEERS)),
    default: [],
    inFile: true,
    meaning: 'ws://host:port of servers to begin with; further ones are learned from the mesh',
  },
  swarm: {
    fields: SWARM_OPTIONS,
    inFile: true,
    meaning:
      'finds the other servers over a DHT, also behind NAT; the default DHT is public; without it, none',
  },
  backend: {
    fields: BACKEND_OPTIONS,
    instance: v.custom<Backend>(isBackend),
    inFile: true,
    flag: '--backend <url>',
    meaning:
      'a Redis, SQL database or NATS through which servers replicate, instead of links or together with them; without it, links carry everything',
  },
  secondBackend: {
    fields: BACKEND_OPTIONS,
    instance: v.custom<Backend>(isBackend),
    inFile: true,
    meaning: 'a second backend, with the same fields, used while migrating from one to another',
  },
  strongKeys: {
    schema: v.picklist(['backend', 'mesh']),
    inFile: true,
    flag: '--strong-keys <place>',
    meaning:
      "where anchors, transfers, renames and locks are, the same on all servers: 'backend' or 'mesh'; a server with links and a backend must say it",
  },
  worlds: {
    schema: v.pipe(v.array(v.string()), v.maxLength(MAX_WORLDS)),
    default: [],
    inFile: true,
    flag: '--world <id>',
    meaning: 'a world whose storages this server hosts, besides the shared ones (repeatable)',
  },
  itemNamespace: {
    schema: v.pipe(v.string(), v.maxLength(64), v.regex(/^[a-z0-9_.-]+$/, 'a-z 0-9 _ . - expected')),
    default: DEFAULT_NAMESPACE,
    inFile: true,
    meaning: 'the namespace of item ids without one, the same on all servers: `stone` is `minecraft:stone`',
  },
  itemScales: {
    schema: v.record(v.string(), v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(MAX_SCALE))),
    default: {},
    inFile: true,
    meaning: "decimals of money and the like, by item id, the same on all servers: `{ 'shop:coins': 2 }`",
  },
  durability: {
    schema: v.picklist(['sync', 'group', 'memory']),
    inFile: 'this file does not take "memory"',
    meaning:
      '"group", the default with a data directory: writes are journalled within milliseconds; "sync": awaited withdrawals in a session or under a checkpoint also wait for the journal, as all other awaited ones do; "memory": no disk',
  },
  syncIntervalMs: {
    schema: milliseconds(50),
    default: 1_000,
    unit: 'ms',
    inFile: true,
    meaning: 'interval between anti-entropy rounds with a random peer',
    tooLow: 'much traffic',
    tooHigh: 'slow repair',
  },
  heartbeatIntervalMs: {
    schema: milliseconds(50),
    default: 1_000,
    unit: 'ms',
    inFile: true,
    meaning: 'interval between heartbeats; detecting a failure takes several',
    tooLow: 'much traffic',
    tooHigh: 'slow failure detection',
  },
  checksumIntervalMs: {
    schema: milliseconds(100),
    default: 60_000,
    unit: 'ms',
    inFile: true,
    meaning: 'interval between checksum comparisons with a random peer',
  },
  acceptablePauseMs: {
    schema: milliseconds(0),
    default: 2_000,
    unit: 'ms',
    inFile: true,
    meaning:
      'silence that the failure detector treats as normal; a silent link stays open for twice as long, and at least 30 s',
    tooLow: 'servers are suspected during a pause for garbage collection',
    tooHigh: 'slow failure detection',
  },
  rejoinGraceMs: {
    schema: milliseconds(0),
    default: 2_000,
    unit: 'ms',
    inFile: true,
    meaning:
      'how long a starting server waits for further peers after its first, before it replicates new writes, founds a group or becomes ready without a loaded peer; it waits twice as long for writes that it has lost',
    tooLow: 'a restored backup may reuse a sequence number',
    tooHigh: 'writes stay on this server for longer after a restart',
  },
  formerGraceMs: {
    schema: milliseconds(0),
    default: 3_600_000,
    unit: 'ms',
    inFile: true,
    meaning: 'how long after a replica has ended its server folds it into the current one',
    tooLow: 'writes held only by a server that no current member knows are lost',
    tooHigh: 'memory: former replicas keep their cells for longer',
  },
  retentionMs: {
    schema: retention,
    default: 3_600_000,
    unit: 'ms',
    inFile: true,
    meaning: 'how long published events (in running time of the server) and expired shared state are kept',
  },
  found: {
    schema: v.union([v.boolean(), v.literal('without-asking')]),
    inFile: true,
    meaning:
      "true on the one server that founds the mesh's Raft group, once no peer knows of one; 'without-asking': at once; false: never; without it, servers that share their peers agree on a founder",
  },
  ephemeral: {
    schema: v.boolean(),
    default: false,
    meaning: 'true on a founder without dataDir: its Raft group may end with it',
  },
  recoverRaft: {
    schema: v.literal('accept-data-loss'),
    meaning:
      'forces the Raft group to continue without its other voters, which are lost for good; writes that only they had are lost',
  },
  raft: { fields: RAFT_OPTIONS, always: true, meaning: 'the Raft group: timings and size' },
  resolver: {
    schema: v.custom<ConflictResolver>(
      (value) => hasMethods(value, ['resolve']),
      'must have a method resolve',
    ),
    default: lowerIdResolver,
    meaning: 'decides which of two conflicting provisional withdrawals wins; without it, the lower id',
  },
  operationRetentionMs: {
    schema: retention,
    default: DAY_MS,
    unit: 'ms',
    inFile: true,
    meaning: 'minimum time for which operation ids are remembered, in running time of the server',
    tooLow: 'a late retry takes effect twice',
    tooHigh: 'memory: each id takes a cell on every server meanwhile',
  },
  runTransfers: {
    schema: v.boolean(),
    default: true,
    inFile: true,
    meaning: 'whether this server moves the items of the transfers that it owns; false: the application does',
  },
  batchContainers: {
    schema: v.boolean(),
    default: true,
    inFile: true,
    meaning:
      "whether attached containers move a second's items at once, and get one ledger line for each item and save, which saves CPU",
  },
  beats: {
    schema: v.boolean(),
    default: true,
    inFile: true,
    meaning: 'whether a busy node gathers the writes that nobody awaits for up to 60 ms, which saves CPU',
  },
  preloadOnTake: {
    schema: v.boolean(),
    default: true,
    inFile: true,
    meaning:
      "whether a player's first take that lacks its rights borrows for the whole storage, of which a crash then puts more out of reach",
  },
  rounds: {
    schema: v.boolean(),
    default: true,
    inFile: true,
    meaning:
      'whether the moves that nobody awaits travel in rounds in a busy mesh of more than eight servers',
  },
  ledger: {
    fields: LEDGER_OPTIONS,
    orFalse: true,
    inFile: true,
    meaning:
      'limits of the ledger of what is done on this server, or false for none; a server with a data directory keeps one by default',
  },
  keepProcessAlive: {
    schema: v.boolean(),
    default: true,
    meaning:
      'whether the process stays alive until the node has stopped; false: it may end while a promise of the node is pending',
  },
  compression: { schema: v.boolean(), default: true, inFile: true, meaning: 'compress large frames' },
  logger: {
    schema: v.custom<Logger>(
      (value) => hasMethods(value, LOG_LEVELS),
      `must have the methods ${LOG_LEVELS.join(', ')}`,
    ),
    default: silentLogger,
    meaning:
      'receives the log messages, and may be a pino logger; without it, only failed saves and misuse are reported, as process warnings',
  },
  environment: {
    schema: v.custom<Environment>((value) => typeof value === 'object' && value !== null),
    meaning: 'time, randomness, network and disk; without it, the real ones',
  },
} as const satisfies OptionTable<MeshNodeOptions>
