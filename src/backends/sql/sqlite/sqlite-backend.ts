import { existsSync } from 'node:fs'
import { ConfigError } from '../../../base/model/errors.js'
import { requireKnownOptions } from '../../../base/model/options.js'
import type { Backend, BackendConnectOptions, BackendSession } from '../../../base/ports/backend.js'
import { withDrivers } from '../../load-drivers.js'
import { checkPrefix } from '../settings.js'

/** Options of a `SqliteBackend`. */
export interface SqliteBackendOptions {
  /** Path of the file. It is created when it does not exist; its folder must exist, on a disk of this machine. */
  readonly file: string
  /**
   * With 'full', every commit is synced to disk. With 'normal', the default, a crash of the machine may lose the
   * latest commits, but a crash of a process loses nothing.
   */
  readonly synchronous?: 'normal' | 'full'
  /** The prefix of all table names: at most 40 letters, digits, `_`, `.` and `-`. Default 'silo'. */
  readonly prefix?: string
}

/**
 * Keeps the cells, the strong keys and the messages of a mesh in one file, for servers of one machine. It needs the package `kysely`,
 * and on Node.js 20 `better-sqlite3`. Each session has a thread, so a commit never delays a tick.
 * A server warns of SQLite before 3.51.3, whose WAL-reset bug can damage a file that several processes write.
 */
export class SqliteBackend implements Backend {
  /** The backend's name in logs and status. */
  readonly name = 'sqlite'
  readonly #options: SqliteBackendOptions

  /**
   * Validates the options without opening the file. @throws InvalidArgumentError for an unknown option, ConfigError
   */
  constructor(options: SqliteBackendOptions) {
    requireKnownOptions('SqliteBackend', options, { file: true, synchronous: true, prefix: true })
    const { file, prefix, synchronous = 'normal' } = options
    if (typeof file !== 'string' || file === '' || file.startsWith(':'))
      throw new ConfigError('SqliteBackend: file: a path expected')
    if (synchronous !== 'normal' && synchronous !== 'full')
      throw new ConfigError("SqliteBackend: synchronous: 'normal' or 'full' expected")
    checkPrefix(prefix)
    this.#options = options
  }

  /** Called by the node. @throws ConfigError without the packages; BackendRefusedError when the file cannot be used */
  async connect(options: BackendConnectOptions): Promise<BackendSession> {
    const { SqliteSession } = await withDrivers(['kysely'], async () => {
      await import('kysely')
      return import('./sqlite-session.js')
    })
    const { file: path, prefix = 'silo', synchronous = 'normal' } = this.#options
    return SqliteSession.open({ path, prefix, synchronous }, options)
  }
}

/**
 * Makes the backend for a URL such as `sqlite:mesh.sqlite` or `sqlite:/var/lib/mesh.sqlite`. A file needs no password, so a
 * configured one is ignored. @throws ConfigError
 */
export function sqliteAt(place: {
  readonly url?: string
  readonly prefix?: string
  readonly options?: Readonly<Record<string, unknown>>
}): Backend {
  const { url = '', prefix, options } = place
  const path = url.replace(/^sqlite:(\/\/(?=\/))?/, '')
  const file = decodedPath(path)
  const backend = new SqliteBackend({ ...options, file, ...(prefix !== undefined && { prefix }) })
  if (!/^\/\/|\?/.test(path)) return backend
  const problem =
    'a URL of SQLite is sqlite:relative/path or sqlite:/absolute/path, without a host or parameters'
  // Earlier releases took all of the URL for the name of the file, which may therefore hold a mesh.
  if (!existsSync(file)) throw new ConfigError(`backend.url: ${problem}`)
  const warning = `${problem}; all of it is taken for the name of the file, ${file}`
  return {
    name: backend.name,
    async connect(given) {
      const session = await backend.connect(given)
      return Object.assign(session, { warnings: [...(session.warnings ?? []), warning] })
    },
  }
}

/** A path with a bare % was never encoded. */
function decodedPath(path: string): string {
  try {
    return decodeURI(path)
  } catch {
    return path
  }
}
