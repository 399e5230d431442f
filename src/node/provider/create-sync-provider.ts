import { MemoryBackend } from '../../backends/memory/memory-backend.js'
import { BackendUnreachableError, ConfigError } from '../../base/model/errors.js'
import type { ServerIdentity } from '../../base/model/identity.js'
import type { SubscriberRecord } from '../../durable/subscribers/subscriber-log.js'
import { providerAccess } from '../access/provider.js'
import { checkOptions, type MeshNodeOptions } from '../config/config.js'
import { MeshNode } from '../mesh-node.js'
import { MeshSyncProvider, type NodeSource, type ProviderDefaults } from './mesh-sync-provider.js'
import {
  checkSyncConfig,
  type SyncBackendType,
  type SyncConfig,
  type SyncNodeOptions,
} from './sync-config.js'

/**
 * A provider that starts a node of its own when it connects, and stops it when it disconnects.
 *
 * ```ts
 * const localServer = { clusterId: 'skyblock', serverId: 'lobby-1', hostname: '10.0.0.5', port: 7001 }
 * const provider = createSyncProvider({
 *   clusterId: 'skyblock',
 *   localServer,
 *   backendType: 'MESH',
 *   node: { secretFile: './mesh.key', dataDir: './data', peers: ['ws://10.0.0.6:7001'] },
 * })
 * await provider.connect(localServer)
 * ```
 *
 * @throws ConfigError that names the field; UnknownBackendError for a backend that this version does not have
 */
export function createSyncProvider(given: SyncConfig): MeshSyncProvider {
  return new MeshSyncProvider(...partsOfProvider(given))
}

/** What a provider with a node of its own is made of. @throws as `createSyncProvider` */
export function partsOfProvider(given: SyncConfig): [NodeSource, ProviderDefaults] {
  const config = checkSyncConfig(given)
  const { localServer: identity, defaultConsistency: level, maxBatchSize } = config
  const options: MeshNodeOptions = {
    ...BACKENDS[config.backendType](config.node, identity),
    clusterId: identity.clusterId,
    serverId: identity.serverId,
    retentionMs: config.eventRetentionMs,
    syncIntervalMs: config.syncIntervalMs,
    compression: config.enableCompression,
  }
  // Validate now, so that a bad option fails here rather than at the first `connect`.
  checkOptions(options)
  const mayForget = config.backendType === 'MEMORY' || options.durability === 'memory' || !options.backend
  const source = { identity, open: opener(options), close: (node: MeshNode) => close(node, mayForget) }
  return [source, { level, maxBatchSize }]
}

/** Without a disk, only the provider can carry the positions of named subscribers from one of its nodes to the next. */
function opener(options: MeshNodeOptions): () => Promise<MeshNode> {
  if (options.dataDir !== undefined) return () => open(options)
  let subscribers: readonly SubscriberRecord[] = []
  return async () => {
    const node = await open(options)
    const access = providerAccess(node)
    access.adoptSubscribers(subscribers)
    node.on('stopped', () => {
      subscribers = access.subscribers()
    })
    return node
  }
}

async function open(options: MeshNodeOptions): Promise<MeshNode> {
  const node = await MeshNode.start(options)
  try {
    await providerAccess(node).awaitFirstLoad()
    return node
  } catch (error) {
    await node.stop()
    throw error
  }
}

/** `mayForget` says that the program has asked for memory alone, or has no backend to rely on. */
async function close(node: MeshNode, mayForget: boolean): Promise<void> {
  await node.stop()
  const droppedWrites = providerAccess(node).droppedWrites()
  if (droppedWrites > 0 && !mayForget)
    throw new BackendUnreachableError(
      `disconnect: the node has stopped, and its backend has not confirmed ${droppedWrites} of its writes, which may be lost. Give the node a dataDir, which keeps them until the backend is back`,
    )
}

/**
 * Derives the node options for a backend type, apart from those that `SyncConfig` sets itself. @throws ConfigError
 */
type NodeOptionsOf = (node: SyncNodeOptions, identity: ServerIdentity) => SyncNodeOptions

const BACKENDS = {
  MEMORY: (node) => {
    for (const name of ['listen', 'advertise', 'peers', 'dataDir'] as const)
      if (node[name] !== undefined)
        throw new ConfigError(`node.${name}: the MEMORY backend has neither network nor disk`)
    return { secret: NO_SECRET, ...node, backend: node.backend ?? THIS_PROCESS }
  },
  MESH: (node, { hostname, port }) => {
    if (hostname === '') {
      if (node.listen) throw new ConfigError('node.listen: localServer has no hostname, so it only dials')
      return node
    }
    if (!node.listen) return { listen: { host: hostname, port }, ...node }
    // The node listens on one address, and others reach it at the identity's address.
    return port === 0 ? node : { advertise: addressOf(hostname, port), ...node }
  },
  REDIS: (node) => ({ ...node, backend: node.backend ?? { type: 'redis' } }),
  DATABASE: (node) => {
    if (node.backend) return node
    throw new ConfigError("node.backend: say which database, such as { type: 'postgres', url: … }")
  },
} satisfies Record<SyncBackendType, NodeOptionsOf>

/** The backend shared by all MEMORY providers in this process. */
const THIS_PROCESS = new MemoryBackend()
/** MEMORY providers need no real secret, because their messages never leave the process. */
const NO_SECRET = new Uint8Array(32)

function addressOf(hostname: string, port: number): string {
  return `ws://${hostname.includes(':') ? `[${hostname}]` : hostname}:${port}`
}
