import { ConfigError } from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import type { Backend, BackendConnectOptions, BackendSession } from '../../base/ports/backend.js'
import { connectRedis, type RedisClientOptions, type RedisPlace } from './redis-connection.js'
import { RedisSession } from './redis-session.js'

/** Options of a `RedisBackend`. */
export interface RedisBackendOptions {
  /**
   * `redis://user@host:port/db`, or `rediss://` with TLS. Of a cluster one server is enough, and several are better: any of them
   * may be away. Default: redis://127.0.0.1:6379.
   */
  readonly url?: string | readonly string[]
  /** Default: that in the URL, if there is one. */
  readonly password?: string
  /** Options of ioredis, such as `tls` or `sentinels`. They take precedence over the URL. */
  readonly options?: RedisClientOptions
  /** First part of all keys; default 'silo'. */
  readonly prefix?: string
}

const DEFAULT_URL = 'redis://127.0.0.1:6379'

/**
 * Keeps the cells, the strong keys and the messages of a mesh in Redis: one server, one behind sentinels, or a cluster. It needs
 * the package `ioredis`. docs/guide/backends.md says how durable what is, and who can alter it.
 */
export class RedisBackend implements Backend {
  /** For logs. */
  readonly name = 'redis'
  #place: RedisPlace
  readonly #prefix: string

  /** Does not connect yet. @throws InvalidArgumentError for an unknown option; ConfigError */
  constructor(given: RedisBackendOptions = {}) {
    requireKnownOptions('RedisBackend', given, { url: true, password: true, options: true, prefix: true })
    const { url = DEFAULT_URL, password, options, prefix = 'silo' } = given
    const urls = [url].flat()
    // Without the URL, which may hold a password.
    if (urls.length === 0 || !urls.every((each) => URL.canParse(each) && /^rediss?:/.test(each)))
      throw new ConfigError('RedisBackend: a URL that begins with redis:// or rediss:// expected')
    // Braces would move all keys into one slot.
    if (!/^[\w.-]+$/.test(prefix))
      throw new ConfigError('RedisBackend: the prefix has other signs than a-z A-Z 0-9 _ . -')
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
