import { requireKnownOptions } from '../../../base/model/options.js'
import type { Backend, BackendConnectOptions, BackendSession } from '../../../base/ports/backend.js'
import { checkPrefix, loading } from '../settings.js'

/** Options of a `PostgresBackend`. */
export interface PostgresBackendOptions {
  /** `postgres://user@host:port/database`. Default: postgres://127.0.0.1:5432. */
  readonly url?: string
  /** Takes precedence over the one in the URL. */
  readonly password?: string
  /** First part of the names of all tables: at most 40 letters, digits and _ . - Default: silo. */
  readonly prefix?: string
  /** Options of the pool of `pg`, such as `ssl` or `max`. What the URL says takes precedence. */
  readonly options?: Readonly<Record<string, unknown>>
}

const DEFAULT_URL = 'postgres://127.0.0.1:5432'

/**
 * Keeps the cells, the strong keys and the messages of a mesh in PostgreSQL 13 or newer. It needs the packages `kysely` and `pg`. A
 * session has up to five connections. docs/guide/backends.md says how durable what is, and who can alter it.
 */
export class PostgresBackend implements Backend {
  /** For logs. */
  readonly name = 'postgres'
  readonly #options: PostgresBackendOptions

  /** Does not connect yet. @throws InvalidArgumentError for an unknown option */
  constructor(options: PostgresBackendOptions = {}) {
    requireKnownOptions('PostgresBackend', options, {
      url: true,
      password: true,
      prefix: true,
      options: true,
    })
    checkPrefix(options.prefix)
    this.#options = options
  }

  /**
   * Called by the node. Creates the tables if they are not there.
   * @throws ConfigError without the packages; BackendRefusedError when the database cannot be used as it is
   */
  async connect(options: BackendConnectOptions): Promise<BackendSession> {
    const { openPostgres } = await loading(['kysely', 'pg'], () => import('./open-postgres.js'))
    const { url = DEFAULT_URL, password, prefix = 'silo', options: driver = {} } = this.#options
    return openPostgres({ ...options, url, password, prefix, driver })
  }
}
