import { requireKnownOptions } from '../../../base/model/options.js'
import type { Backend, BackendConnectOptions, BackendSession } from '../../../base/ports/backend.js'
import { withDrivers } from '../../load-drivers.js'
import { checkPrefix } from '../settings.js'

/** Options of a `PostgresBackend`. */
export interface PostgresBackendOptions {
  /** `postgres://user@host:port/database`. Default: postgres://127.0.0.1:5432. */
  readonly url?: string
  /** The password, which overrides the one in the URL. */
  readonly password?: string
  /** The prefix of all table names: at most 40 letters, digits, `_`, `.` and `-`. Default 'silo'. */
  readonly prefix?: string
  /** Options of the pool of `pg`, such as `ssl` or `max`. What the URL says takes precedence, and its `sslmode` adds to `ssl`. */
  readonly options?: Readonly<Record<string, unknown>>
}

const DEFAULT_URL = 'postgres://127.0.0.1:5432'

/**
 * Stores a mesh's cells, strong keys and messages in PostgreSQL 13 or newer. It needs the packages `kysely` and
 * `pg`, and each session uses up to five connections, or one if they are scarce. docs/guide/backends.md describes its durability and security.
 */
export class PostgresBackend implements Backend {
  /** The backend's name in logs and status. */
  readonly name = 'postgres'
  readonly #options: PostgresBackendOptions

  /** Validates the options without connecting. @throws InvalidArgumentError for an unknown option */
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
    const { openPostgres } = await withDrivers(['kysely', 'pg'], () => import('./open-postgres.js'))
    const { url = DEFAULT_URL, password, prefix = 'silo', options: driver = {} } = this.#options
    return openPostgres({ ...options, url, password, prefix, driver })
  }
}
