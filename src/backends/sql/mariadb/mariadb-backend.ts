import { requireKnownOptions } from '../../../base/model/options.js'
import type { Backend, BackendConnectOptions, BackendSession } from '../../../base/ports/backend.js'
import { withDrivers } from '../../load-drivers.js'
import { checkPrefix } from '../settings.js'

/** Options of a `MariaBackend`. */
export interface MariaBackendOptions {
  /**
   * `mariadb://user@host:port/database`. Default: mariadb://root@127.0.0.1:3306/silo.
   * Unlike saves, a backend also verifies the certificate and its name with `ssl-mode=REQUIRED`, `PREFERRED`,
   * `useSSL=true` and `ssl={…}`. It obeys a waiver beside `ssl=true`, such as `trustServerCertificate=true`, though
   * never beside a mode such as `verify-full`.
   */
  readonly url?: string
  /** The password, which overrides the one in the URL. */
  readonly password?: string
  /** The prefix of all table names: at most 40 letters, digits, `_`, `.` and `-`. Default 'silo'. */
  readonly prefix?: string
  /** Options of the pool of `mysql2`, such as `ssl`. They take precedence over the URL, but cannot turn off its TLS. */
  readonly options?: Readonly<Record<string, unknown>>
}

const DEFAULT_URL = 'mariadb://root@127.0.0.1:3306/silo'

/**
 * Stores a mesh's cells, strong keys and messages in MariaDB 10.6 or newer. It needs the packages `kysely` and
 * `mysql2`, and each session uses up to four connections, or one if they are scarce. docs/guide/backends.md describes its durability and
 * security.
 */
export class MariaBackend implements Backend {
  /** The backend's name in logs and status. */
  readonly name = 'mariadb'
  readonly #options: MariaBackendOptions

  /** Validates the options without connecting. @throws InvalidArgumentError for an unknown option, ConfigError */
  constructor(options: MariaBackendOptions = {}) {
    requireKnownOptions('MariaBackend', options, { url: true, password: true, prefix: true, options: true })
    checkPrefix(options.prefix)
    this.#options = options
  }

  /**
   * Called by the node. Creates the tables if they are not there.
   * @throws ConfigError without the packages; BackendRefusedError when the database cannot be used as it is
   */
  async connect(options: BackendConnectOptions): Promise<BackendSession> {
    const { openMaria } = await withDrivers(['kysely', 'mysql2'], () => import('./open-mariadb.js'))
    const { url = DEFAULT_URL, password, prefix = 'silo', options: driver = {} } = this.#options
    return openMaria({ ...options, url, password, prefix, driver })
  }
}
