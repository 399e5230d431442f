import { connect } from 'node:tls'
import type { Cluster, Redis, RedisOptions } from 'ioredis'
import { BackendReadOnlyError, BackendRefusedError } from '../../base/model/errors.js'
import type { CrashLoss } from '../../base/ports/backend.js'
import { lacking, requireExports, withDrivers } from '../load-drivers.js'
import { isTlsRefusal } from '../tls-errors.js'
import { explainRedis } from './redis-errors.js'
import { type RedisPlace, withServerName } from './redis-place.js'

/** A client of ioredis. */
export type RedisConnection = Redis | Cluster

/** What one session uses. */
export interface RedisLink {
  readonly client: RedisConnection
  /** For subscriptions: such a connection takes no other commands. A cluster's client has its own ones for that. */
  readonly listener: RedisConnection
  /**
   * The connection for the log. A cluster's client would follow a failover unnoticed, whereas this one fails, and ends
   * the session.
   */
  readonly logClient: Redis
  /** The `run_id` of the process that holds the log. A hosted Redis may report none. */
  readonly identity: string | undefined
  /** Whether sharded pub/sub is used, in which a channel exists only on the shard that owns its slot. */
  readonly isSharded: boolean
  readonly losesOnCrash: CrashLoss
  /** The given servers, and all others of a cluster: the next session may begin at any of them. */
  readonly servers: RedisPlace['servers']
}

type Driver = Pick<typeof import('ioredis'), 'Cluster' | 'Redis'>
type Server = RedisPlace['servers'][number]

/** Shorter than the node's call timeout, so that no attempt outlives its call. */
const CONNECT_TIMEOUT_MS = 5_000
/** Sharded channels came with this version. */
const SHARDED_SINCE = 7
const SENTINEL_PORT = 26_379

/**
 * Connects to database 0 of a single Redis, by way of its sentinels, or of a cluster.
 * @param logKey a key of the log
 * @throws ConfigError, BackendRefusedError
 */
export async function connectRedis(servers: readonly Server[], logKey: string): Promise<RedisLink> {
  const missing = 'the Redis backend needs the package ioredis: npm install ioredis'
  const driver = await withDrivers(['ioredis'], () => import('ioredis'), missing)
  requireExports('ioredis', driver, ['Redis', 'Cluster'])
  const client = await firstThatAnswers(driver, servers)
  try {
    const facts = await factsOf(client)
    if (facts.get('cluster_enabled') === '1') {
      const slot = Number(await client.call('CLUSTER', 'KEYSLOT', logKey))
      client.disconnect()
      const isSharded = Number.parseInt(facts.get('redis_version') ?? '', 10) >= SHARDED_SINCE
      const connectWith = (common: Server) => connectCluster(driver, servers, common, { isSharded, slot })
      // Hosted clusters have one certificate for the name in the URL. Others have one for each server's own address.
      const named = withServerName(servers[0]!)
      return await connectWith(named).catch((error: unknown) =>
        named === servers[0] ? Promise.reject(error) : connectWith(servers[0]!),
      )
    }
    requireUsable(facts)
    const losesOnCrash = await crashLoss(client, facts)
    const listener = client.duplicate()
    await connected(listener)
    const identity = facts.get('run_id') || undefined
    return { client, listener, logClient: client, identity, isSharded: false, losesOnCrash, servers }
  } catch (error) {
    client.disconnect()
    throw explainRedis(error)
  }
}

async function firstThatAnswers(driver: Driver, servers: readonly Server[]): Promise<Redis> {
  let failure: unknown
  for (const server of servers) {
    const client = new driver.Redis({ ...withServerName(server), ...ownOptions })
    try {
      await requireTlsOfSentinels(server)
      await connected(client)
      return client
    } catch (error) {
      client.disconnect()
      // A Redis without TLS takes the handshake for an incomplete command and never answers.
      const isSilent = server.tls !== undefined && /ETIMEDOUT/.test((error as Error).message)
      failure = isSilent
        ? new Error('no answer: Redis is unreachable, or does not use TLS on this port')
        : error
    }
  }
  throw failure
}

/** ioredis hides why a sentinel cannot be reached, so one handshake is made first. @throws BackendTlsError */
async function requireTlsOfSentinels({ sentinels, sentinelTLS }: Server): Promise<void> {
  if (!sentinels?.length || !sentinelTLS) return
  const handshakes = sentinels.map(({ host, port = SENTINEL_PORT }) => {
    const socket = connect({ ...sentinelTLS, host, port, timeout: CONNECT_TIMEOUT_MS })
    return new Promise((resolve, reject) => {
      socket.on('secureConnect', resolve).on('error', reject)
      socket.on('timeout', () => reject(new Error('no answer')))
    }).finally(() => socket.destroy())
  })
  await Promise.any(handshakes).catch(({ errors }: AggregateError) => {
    throw explainRedis(
      errors.find(isTlsRefusal) ??
        new Error('no sentinel answers over TLS. If they do not use it, see TLS in docs/guide/backends.md'),
    )
  })
}

/** Disables the client's reconnection and retries, because the node handles both. */
const ownOptions = {
  lazyConnect: true,
  maxRetriesPerRequest: 0,
  enableOfflineQueue: false,
  enableReadyCheck: false,
  connectTimeout: CONNECT_TIMEOUT_MS,
  retryStrategy: () => null,
  sentinelRetryStrategy: () => null,
} as const satisfies RedisOptions

/** @param common the options for all servers, which have the same users */
async function connectCluster(
  { Cluster }: Driver,
  servers: readonly Server[],
  common: Server,
  { isSharded, slot }: { readonly isSharded: boolean; readonly slot: number },
): Promise<RedisLink> {
  // A version that does not know this option ignores it, and would subscribe on the wrong shard.
  if (isSharded && new Cluster([], { lazyConnect: true }).options.shardedSubscribers === undefined)
    throw lacking('ioredis', 'the option shardedSubscribers')
  const { dnsLookup, natMap, slotsRefreshTimeout, host: _host, port: _port, ...redisOptions } = common
  const cluster = new Cluster(
    servers.map(({ host, port }) => ({ host, port })),
    {
      // By default the client replaces names by addresses, for which a certificate is seldom valid.
      ...(common.tls && { dnsLookup: (name, found) => found(null, name) }),
      ...(dnsLookup && { dnsLookup }),
      ...(natMap && { natMap }),
      slotsRefreshTimeout: slotsRefreshTimeout ?? CONNECT_TIMEOUT_MS,
      lazyConnect: true,
      enableOfflineQueue: false,
      clusterRetryStrategy: () => null,
      shardedSubscribers: isSharded,
      redisOptions: { ...redisOptions, connectTimeout: CONNECT_TIMEOUT_MS },
    },
  )
  try {
    await connected(cluster)
    const masters = await Promise.all(
      cluster.nodes('master').map(async (node) => {
        const facts = await factsOf(node)
        requireUsable(facts)
        return { node, facts, loss: await crashLoss(node, facts) }
      }),
    )
    const holder = masters.find(
      ({ node: { options } }) => `${options.host}:${options.port}` === cluster.slots[slot]?.[0],
    )
    if (!holder) throw new Error('no master of the cluster has the slot of the strong keys')
    const losses = masters.map(({ loss }) => loss)
    const others = cluster
      .nodes()
      .map(({ options: { host, port } }) => ({ ...common, host: host!, port: port! }))
      .filter(({ host, port }) => !servers.some((server) => server.host === host && server.port === port))
    return {
      client: cluster,
      listener: cluster,
      logClient: holder.node,
      identity: holder.facts.get('run_id') || undefined,
      isSharded,
      losesOnCrash: (['everything', 'latest'] as const).find((loss) => losses.includes(loss)) ?? 'nothing',
      servers: [...servers, ...others],
    }
  } catch (error) {
    cluster.disconnect()
    throw explainRedis(error)
  }
}

/** Rejects with the reason, which ioredis gives only to its listeners. */
async function connected(client: RedisConnection): Promise<void> {
  let reason: unknown
  client.on('error', (error: unknown) => {
    reason ??= error
  })
  try {
    await client.connect()
    // A wrong password shows in the first command.
    if (!('nodes' in client)) await client.ping()
  } catch (error) {
    throw explainRedis(reason ?? error)
  }
}

async function factsOf(client: Redis): Promise<ReadonlyMap<string, string>> {
  const text = await client.info().catch((error: unknown) => {
    throw explainRedis(error)
  })
  return new Map(
    text.split('\r\n').map((line) => {
      const end = line.indexOf(':')
      return [line.slice(0, end), line.slice(end + 1)]
    }),
  )
}

/**
 * Derives what a crash loses from the AOF settings. If the configuration cannot be read, it assumes the default of
 * one sync per second.
 */
async function crashLoss(client: Redis, facts: ReadonlyMap<string, string>): Promise<CrashLoss> {
  if (!facts.has('aof_enabled')) return 'latest'
  if (facts.get('aof_enabled') !== '1') return 'everything'
  const [, appendfsync] = (await client.config('GET', 'appendfsync').catch(() => [])) as string[]
  return appendfsync === 'always' ? 'nothing' : 'latest'
}

/** @throws BackendRefusedError for a server that would lose what it is given */
function requireUsable(facts: ReadonlyMap<string, string>): void {
  if (facts.get('role') === 'slave')
    throw new BackendReadOnlyError('this Redis is a replica: give the URL of its master, or its sentinels')
  const policy = facts.get('maxmemory_policy') ?? 'noeviction'
  // The volatile policies evict only keys with an expiry. Only mailboxes have one, and messages may be lost.
  if (facts.get('maxmemory') === '0' || policy === 'noeviction' || policy.startsWith('volatile-')) return
  throw new BackendRefusedError(
    `Redis removes keys when its memory is full (maxmemory-policy ${policy}): set it to noeviction or a volatile-* policy, or items would vanish`,
  )
}
