import type { Cluster, ClusterOptions, Redis, RedisOptions } from 'ioredis'
import { BackendReadOnlyError, BackendRefusedError, ConfigError } from '../../base/model/errors.js'
import type { CrashLoss } from '../../base/ports/backend.js'
import { explainRedis } from './redis-errors.js'

/** A client of ioredis. */
export type RedisConnection = Redis | Cluster

/** Options of ioredis: those of `Redis`, and some that only a cluster needs. */
export type RedisClientOptions = Omit<RedisOptions, 'replyMapping'> &
  Pick<ClusterOptions, 'dnsLookup' | 'natMap' | 'slotsRefreshTimeout'>

export interface RedisPlace {
  readonly urls: readonly string[]
  readonly options: RedisClientOptions
}

/** What one session uses. */
export interface RedisLink {
  readonly client: RedisConnection
  /** For subscriptions: such a connection takes no other commands. A cluster's client has its own ones for that. */
  readonly listener: RedisConnection
  /** Whether sharded pub/sub is used, in which a channel exists only on the shard that owns its slot. */
  readonly isSharded: boolean
  readonly losesOnCrash: CrashLoss
  /** All servers of the cluster, or the one that has answered: the next session may begin at any of them. */
  readonly urls: readonly string[]
}

type Driver = Pick<typeof import('ioredis'), 'Cluster' | 'Redis'>

/** Shorter than the node's call timeout, so that no attempt outlives its call. */
const CONNECT_TIMEOUT_MS = 5_000
/** Sharded channels came with this version. */
const SHARDED_SINCE = 7
const DEFAULT_PORT = 6379

/** Connects to a single Redis, by way of its sentinels, or to a cluster. @throws ConfigError, BackendRefusedError */
export async function connectRedis(place: RedisPlace): Promise<RedisLink> {
  const driver = await import('ioredis').catch(() => {
    throw new ConfigError('the Redis backend needs the package ioredis: npm install ioredis')
  })
  const client = await firstThatAnswers(driver, place)
  try {
    const facts = await factsOf(client)
    if (facts.get('cluster_enabled') === '1') {
      client.disconnect()
      return await connectCluster(driver, place, Number.parseInt(facts.get('redis_version') ?? '', 10))
    }
    requireUsable(facts)
    const losesOnCrash = await crashLoss(client, facts)
    const listener = client.duplicate()
    await connected(listener)
    return { client, listener, isSharded: false, losesOnCrash, urls: place.urls }
  } catch (error) {
    client.disconnect()
    throw error
  }
}

async function firstThatAnswers(driver: Driver, { urls, options }: RedisPlace): Promise<Redis> {
  let failure: unknown
  for (const url of urls) {
    const client = new driver.Redis({ ...optionsIn(url), ...options, ...ownOptions })
    try {
      await connected(client)
      return client
    } catch (error) {
      client.disconnect()
      // A Redis without TLS takes the handshake for an incomplete command and never answers.
      const isSilent = url.startsWith('rediss:') && (error as NodeJS.ErrnoException).code === 'ETIMEDOUT'
      failure = isSilent
        ? new Error('no answer: Redis is unreachable, or does not use TLS on this port')
        : error
    }
  }
  throw failure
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

async function connectCluster(
  { Cluster }: Driver,
  { urls, options }: RedisPlace,
  version: number,
): Promise<RedisLink> {
  const { dnsLookup, natMap, slotsRefreshTimeout, ...redisOptions } = options
  const isSharded = version >= SHARDED_SINCE
  // All servers of a cluster have the same users.
  const { host: _, port: _port, db: _db, ...common } = optionsIn(urls[0]!)
  const cluster = new Cluster(urls.map(addressIn), {
    ...(dnsLookup && { dnsLookup }),
    ...(natMap && { natMap }),
    slotsRefreshTimeout: slotsRefreshTimeout ?? CONNECT_TIMEOUT_MS,
    lazyConnect: true,
    enableOfflineQueue: false,
    clusterRetryStrategy: () => null,
    shardedSubscribers: isSharded,
    redisOptions: { ...common, ...redisOptions, connectTimeout: CONNECT_TIMEOUT_MS },
  })
  try {
    await connected(cluster)
    const losses = await Promise.all(
      cluster.nodes('master').map(async (node) => {
        const facts = await factsOf(node)
        requireUsable(facts)
        return crashLoss(node, facts)
      }),
    )
    const losesOnCrash =
      (['everything', 'latest'] as const).find((loss) => losses.includes(loss)) ?? 'nothing'
    const known = cluster.nodes().map(({ options: { host, port } }) => urlAt(urls[0]!, host!, port!))
    return {
      client: cluster,
      listener: cluster,
      isSharded,
      losesOnCrash,
      urls: [...new Set([...urls, ...known])],
    }
  } catch (error) {
    cluster.disconnect()
    throw explainRedis(error)
  }
}

function addressIn(text: string): { host: string; port: number } {
  const { hostname, port } = new URL(text)
  return { host: hostname.replace(/^\[|\]$/g, ''), port: port === '' ? DEFAULT_PORT : Number(port) }
}

/** The URL with another server's host and port. */
function urlAt(text: string, host: string, port: number): string {
  const url = new URL(text)
  url.host = `${host.includes(':') ? `[${host}]` : host}:${port}`
  return url.href
}

function optionsIn(text: string): RedisClientOptions {
  const { password, pathname, protocol, username } = new URL(text)
  return {
    ...addressIn(text),
    ...(username !== '' && { username: decodeURIComponent(username) }),
    ...(password !== '' && { password: decodeURIComponent(password) }),
    ...(/^\/\d+$/.test(pathname) && { db: Number(pathname.slice(1)) }),
    ...(protocol === 'rediss:' && { tls: {} }),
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
  if (facts.get('aof_enabled') !== '1') return 'everything'
  const [, appendfsync] = (await client.config('GET', 'appendfsync').catch(() => [])) as string[]
  return appendfsync === 'always' ? 'nothing' : 'latest'
}

/** @throws BackendRefusedError for a server that would lose what it is given */
function requireUsable(facts: ReadonlyMap<string, string>): void {
  if (facts.get('role') === 'slave')
    throw new BackendReadOnlyError('this Redis is a replica: give the URL of its master, or its sentinels')
  const policy = facts.get('maxmemory_policy') ?? 'noeviction'
  if (facts.get('maxmemory') === '0' || policy === 'noeviction') return
  throw new BackendRefusedError(
    `Redis removes keys when its memory is full (maxmemory-policy ${policy}): set it to noeviction, or items would vanish`,
  )
}
