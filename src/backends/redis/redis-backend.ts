import { ConfigError } from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import type { Backend, BackendConnectOptions, BackendSession } from '../../base/ports/backend.js'
import { connectRedis } from './redis-connection.js'
import { selectDatabase } from './redis-database.js'
import { explainRedis } from './redis-errors.js'
import { type RedisClientOptions, type RedisPlace, redisPlace } from './redis-place.js'
import { keysOfData, RedisSession } from './redis-session.js'

/** Options of a `RedisBackend`. */
export interface RedisBackendOptions {
  /**
   * `redis://user@host:port/db`, or `rediss://` for TLS. For a cluster one URL is enough, but several tolerate an
   * outage. Default: redis://127.0.0.1:6379.
   * It may have the parameters `db` and `family`.
   */
  readonly url?: string | readonly string[]
  /** The password. Default: the one in the URL, if any. */
  readonly password?: string
  /**
   * Options of ioredis, such as `tls` or `sentinels`. They take precedence over the URL, but cannot turn off its TLS.
   * With Sentinel, TLS applies to the sentinels and the master. Once `enableTLSForSentinelMode` sets it for the
   * master, only `sentinelTLS` applies to the sentinels.
   */
  readonly options?: RedisClientOptions
  /** The prefix of all keys. Default 'silo'. */
  readonly prefix?: string
}

const DEFAULT_URL = 'redis://127.0.0.1:6379'

/**
 * Stores a mesh's cells, strong keys and messages in Redis, which may be a single server, a Sentinel deployment or a
 * cluster. It needs the package `ioredis`. docs/guide/backends.md describes its durability and security.
 * A hosted service must offer scripts, pub/sub and `INFO`, but neither `CONFIG` nor `INFO` within scripts. With
 * `+config|get` the status can tell whether `appendfsync` is `always`, but that user can also read the passwords. The
 * `volatile-*` policies evict only messages, which servers resend. Redis 6.2 ignores `min-replicas-to-write` for these
 * scripts.
 */
export class RedisBackend implements Backend {
  /** The backend's name in logs and status. */
  readonly name = 'redis'
  #place: RedisPlace
  readonly #prefix: string
  /** The clusters whose data was found in database 0. They stay there, also if Redis loses that data. */
  readonly #inDatabaseZero = new Set<string>()

  /** Validates the options without connecting. @throws InvalidArgumentError for an unknown option; ConfigError */
  constructor(given: RedisBackendOptions = {}) {
    requireKnownOptions('RedisBackend', given, { url: true, password: true, options: true, prefix: true })
    const { url = DEFAULT_URL, password, options, prefix = 'silo' } = given
    // Braces would move all keys into one slot.
    if (!/^[\w.-]+$/.test(prefix))
      throw new ConfigError('RedisBackend: the prefix may contain only a-z A-Z 0-9 _ . -')
    this.#place = redisPlace([url].flat(), { ...(password !== undefined && { password }), ...options })
    this.#prefix = prefix
  }

  /** Called by the node. @throws ConfigError without ioredis; BackendRefusedError; errors of ioredis */
  async connect(options: BackendConnectOptions): Promise<BackendSession> {
    const { clusterId } = options
    const keys = keysOfData(this.#prefix, clusterId)
    const link = await connectRedis(this.#place.servers, keys[0])
    this.#place = { ...this.#place, servers: link.servers }
    try {
      const database = this.#inDatabaseZero.has(clusterId) ? 0 : await selectDatabase(link, this.#place, keys)
      const warnings = [...this.#place.warnings]
      if (database !== this.#place.database) {
        this.#inDatabaseZero.add(clusterId)
        warnings.push(
          `the settings name database ${this.#place.database}, but this mesh has its data in database 0 and stays there: name database 0`,
        )
      }
      const session = new RedisSession({ ...options, ...link, database, warnings, prefix: this.#prefix })
      await session.open()
      return session
    } catch (error) {
      for (const each of new Set([link.client, link.listener])) each.disconnect()
      throw explainRedis(error)
    }
  }
}
