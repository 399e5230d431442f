import { ConfigError } from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import type { Backend, BackendConnectOptions, BackendSession } from '../../base/ports/backend.js'
import { connectRedis, type RedisClientOptions, type RedisPlace } from './redis-connection.js'
import { RedisSession } from './redis-session.js'

/** Options of a `RedisBackend`. */
export interface RedisBackendOptions {
  /**
   * `redis://user@host:port/db`, or `rediss://` for TLS. For a cluster one URL is enough, but several tolerate an
   * outage. Default: redis://127.0.0.1:6379.
   */
  readonly url?: string | readonly string[]
  /** The password. Default: the one in the URL, if any. */
  readonly password?: string
  /** Options of ioredis, such as `tls` or `sentinels`. They take precedence over the URL. */
  readonly options?: RedisClientOptions
  /** The prefix of all keys. Default 'silo'. */
  readonly prefix?: string
}

const DEFAULT_URL = 'redis://127.0.0.1:6379'

/**
 * Stores a mesh's cells, strong keys and messages in Redis, which may be a single server, a Sentinel deployment or a
 * cluster. It needs the package `ioredis`. docs/guide/backends.md describes its durability and security.
 */
export class RedisBackend implements Backend {
  /** The backend's name in logs and status. */
  readonly name = 'redis'
  #place: RedisPlace
  readonly #prefix: string

  /** Validates the options without connecting. @throws InvalidArgumentError for an unknown option; ConfigError */
  constructor(given: RedisBackendOptions = {}) {
    requireKnownOptions('RedisBackend', given, { url: true, password: true, options: true, prefix: true })
    const { url = DEFAULT_URL, password, options, prefix = 'silo' } = given
    const urls = [url].flat()
    // The message omits the URL, which may contain a password.
    if (urls.length === 0 || !urls.every((each) => URL.canParse(each) && /^rediss?:/.test(each)))
      throw new ConfigError('RedisBackend: a URL that begins with redis:// or rediss:// expected')
    // Braces would move all keys into one slot.
    if (!/^[\w.-]+$/.test(prefix))
      throw new ConfigError('RedisBackend: the prefix may contain only a-z A-Z 0-9 _ . -')
    this.#place = { urls, options: { ...(password !== undefined && { password }), ...options } }
    this.#prefix = prefix
  }

  /** Called by the node. @throws ConfigError without ioredis; BackendRefusedError; errors of ioredis */
  async connect(options: BackendConnectOptions): Promise<BackendSession> {
    const link = await connectRedis(this.#place)
    this.#place = { ...this.#place, urls: link.urls }
    const session = new RedisSession({ ...options, ...link, prefix: this.#prefix })
    try {
      await session.open()
      return session
    } catch (error) {
      await session.close()
      throw error
    }
  }
}
