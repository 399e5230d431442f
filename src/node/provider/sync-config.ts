import * as v from 'valibot'
import { CONSISTENCY_LEVELS, type ConsistencyLevel } from '../../base/model/consistency.js'
import { enumOf } from '../../base/model/enum-of.js'
import { ConfigError, UnknownBackendError } from '../../base/model/errors.js'
import type { ServerIdentity } from '../../base/model/identity.js'
import { isBackend } from '../config/backend-settings.js'
import { BACKEND_TYPES } from '../config/backend-types.js'
import type { MeshNodeOptions } from '../config/config.js'
import { NODE_OPTIONS } from '../config/node-options.js'
import { type Config, type OptionTable, readOptions } from '../config/option-table.js'
import { DEFAULT_BATCH_SIZE, DEFAULT_LEVEL } from './mesh-sync-provider.js'

/** What carries the data between the servers. */
export type SyncBackendType = 'MEMORY' | 'MESH' | 'REDIS' | 'DATABASE'

/** The backend types as values: `SyncBackendType.REDIS` is `'REDIS'`. */
export const SyncBackendType: { readonly [Type in SyncBackendType]: Type } = enumOf([
  'MEMORY',
  'MESH',
  'REDIS',
  'DATABASE',
])

/** Options of `createSyncProvider()`. */
export interface SyncConfig {
  /** Name of the cluster; that of `localServer` must be the same. */
  readonly clusterId: string
  /** Who this server is, and where others reach it: it listens there, unless `hostname` is empty. */
  readonly localServer: ServerIdentity
  /**
   * MEMORY: the servers of this process, as long as it lives. MESH: direct links between servers. REDIS and DATABASE: the store
   * that `node.backend` names; without one, REDIS is the Redis of this machine.
   */
  readonly backendType: SyncBackendType
  /** The consistency level of provider calls that do not specify one, except `incrementCounter`. Default EVENTUAL. */
  readonly defaultConsistency?: ConsistencyLevel
  /**
   * How long every server keeps published events in memory, in milliseconds. A server that is away for longer misses them.
   * Default 3,600,000 (one hour).
   */
  readonly eventRetentionMs?: number
  /** The most events in one `publishBatch`, which bounds how long it delays the game. More are refused. Default 1,000. */
  readonly maxBatchSize?: number
  /** The interval between anti-entropy rounds, in milliseconds. It trades traffic for quick repairs. Default 1,000. */
  readonly syncIntervalMs?: number
  /** Whether large messages are compressed; default true. */
  readonly enableCompression?: boolean
  /** Further options of the node behind the provider, such as `secretFile`, `peers`, `dataDir` and `worlds`. */
  readonly node?: SyncNodeOptions
}

/** Options of a node that a `SyncConfig` does not have itself. */
export type SyncNodeOptions = Omit<
  MeshNodeOptions,
  'clusterId' | 'serverId' | 'retentionMs' | 'syncIntervalMs' | 'compression'
>

const IDENTITY = {
  serverId: { schema: v.string(), required: true, meaning: 'lasting name of this server' },
  clusterId: { schema: v.string(), required: true, meaning: 'the same as clusterId' },
  hostname: {
    schema: v.string(),
    required: true,
    meaning: 'host where others reach it; empty: it only dials',
  },
  port: {
    schema: v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(65_535)),
    required: true,
    meaning: 'port where others reach it; 0 picks a free one',
  },
} as const satisfies OptionTable<ServerIdentity>

/** All options of `createSyncProvider()`. */
export const SYNC_OPTIONS = {
  clusterId: { schema: v.string(), required: true, meaning: 'name of the mesh' },
  localServer: { fields: IDENTITY, required: true, meaning: 'who this server is' },
  backendType: {
    schema: v.custom<SyncBackendType>((value) => typeof value === 'string', 'must be the name of a backend'),
    required: true,
    meaning:
      'what carries the data: MEMORY (servers of this process), MESH (links between servers), or a backend: REDIS, DATABASE',
  },
  defaultConsistency: {
    schema: v.picklist(CONSISTENCY_LEVELS),
    default: DEFAULT_LEVEL,
    meaning: 'the level of calls that name none, except `incrementCounter`',
    tooLow: 'a call returns before other servers have the write',
    tooHigh: 'calls fail while servers are away',
  },
  eventRetentionMs: {
    schema: NODE_OPTIONS.retentionMs.schema,
    default: NODE_OPTIONS.retentionMs.default,
    unit: 'ms',
    meaning: 'how long published events are kept',
    tooLow: 'a server that was away misses events',
    tooHigh: 'memory: every server keeps the events for that long',
  },
  maxBatchSize: {
    schema: v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(100_000)),
    default: DEFAULT_BATCH_SIZE,
    meaning: 'most events of one publishBatch; a larger one is refused',
    tooLow: 'more calls for the same events',
    tooHigh: 'one call delays the game for longer',
  },
  syncIntervalMs: {
    schema: NODE_OPTIONS.syncIntervalMs.schema,
    default: NODE_OPTIONS.syncIntervalMs.default,
    unit: 'ms',
    meaning: 'interval between anti-entropy rounds with another server',
    tooLow: 'much traffic',
    tooHigh: 'slow repair after lost messages',
  },
  enableCompression: { schema: v.boolean(), default: true, meaning: 'whether large messages are compressed' },
  node: {
    schema: v.custom<SyncNodeOptions>((value) => typeof value === 'object' && value !== null),
    default: {},
    meaning: 'further options of the node, as above, such as secretFile, peers, dataDir and worlds',
  },
} as const satisfies OptionTable<SyncConfig>

const OWN_OPTIONS = ['clusterId', 'serverId', 'retentionMs', 'syncIntervalMs', 'compression'] as const
const KNOWN_BACKENDS: readonly string[] = [
  ...new Set(['MEMORY', 'MESH', ...Object.values(BACKEND_TYPES).map(({ syncType }) => syncType)]),
]

/** @throws ConfigError that names the field, UnknownBackendError */
export function checkSyncConfig(given: SyncConfig): Config<typeof SYNC_OPTIONS> {
  const config = readOptions(SYNC_OPTIONS, given)
  const { backendType, clusterId, eventRetentionMs, localServer, node, syncIntervalMs } = config
  if (!KNOWN_BACKENDS.includes(backendType))
    throw new UnknownBackendError(
      `backendType: no backend ${JSON.stringify(backendType)} in this version; there are ${KNOWN_BACKENDS.join(', ')}`,
    )
  const { backend } = node
  // A mesh may have a backend as well.
  if (
    backendType !== 'MESH' &&
    backend &&
    !isBackend(backend) &&
    BACKEND_TYPES[backend.type]?.syncType !== backendType
  ) {
    const types = Object.entries(BACKEND_TYPES).flatMap(([name, { syncType }]) =>
      syncType === backendType ? name : [],
    )
    const remedy =
      types.length > 0 ? `give { type, url } with the type ${types.join(' or ')}` : 'leave it out'
    throw new ConfigError(`node.backend: its type does not go with backendType ${backendType}, so ${remedy}`)
  }
  if (localServer.clusterId !== clusterId)
    throw new ConfigError(
      `localServer.clusterId: ${localServer.clusterId} is not the clusterId, which is ${clusterId}`,
    )
  if (eventRetentionMs < syncIntervalMs)
    throw new ConfigError('eventRetentionMs: at least syncIntervalMs, or events expire before they arrive')
  for (const name of OWN_OPTIONS)
    if (name in node) throw new ConfigError(`node.${name}: the SyncConfig itself has this option`)
  return config
}
