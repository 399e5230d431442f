import type { Pool, PoolOptions } from 'mysql2/promise'
import { withDrivers } from '../../backends/load-drivers.js'
import { dialling } from '../../backends/sql/mariadb/mariadb-settings.js'
import { fallBackToClearText, settingsOf } from '../../backends/sql/mariadb/optional-tls.js'
import { requireNoIgnoredPlace, requireWholeName } from '../../base/model/database-url/ignored-parts.js'
import {
  isAboutMariadbTls,
  MARIADB_SCHEMES,
  type MariadbTls,
  mariadbTlsOf,
} from '../../base/model/database-url/mariadb-url.js'
import { withoutParameters } from '../../base/model/database-url/parameters.js'
import { readDatabaseUrl } from '../../base/model/database-url/read-url.js'
import { verifies } from '../../base/model/database-url/tls-modes.js'
import { ConfigError } from '../../base/model/errors.js'
import type { Disk, Scheduler, Timer } from '../../base/ports/environment.js'
import { readTextFile } from '../../base/util/text-file.js'
import { borrowerOf, dedicate } from '../../save-stores/mariadb-pool.js'
import { mariadbSaves } from '../../save-stores/mariadb-saves.js'
import {
  DEFAULT_CONNECTIONS,
  IDLE_CONNECTION_MS,
  type PlaceOptions,
  type SavePlace,
  TABLES,
} from './save-place.js'

const MAX_PEM_BYTES = 4 * 1024 * 1024
/** The pool's own options, which the driver ignores in a URL when it is given other options too. */
const OF_POOL = ['connectionLimit', 'maxIdle', 'idleTimeout', 'queueLimit']
const ER_ACCESS_DENIED = 1045
const ER_SECURE_TRANSPORT_REQUIRED = 3159

/**
 * Opens a pool. The driver parses all of the URL except its TLS parameters, so that it alone decides which database is
 * meant.
 * @throws ConfigError
 */
export async function mariadbPlace(
  text: string,
  { connections, environment, logger }: PlaceOptions,
): Promise<SavePlace> {
  const url = readDatabaseUrl(text, { what: 'saves', schemes: MARIADB_SCHEMES, places: ['socketPath'] })
  requireNoIgnoredPlace(text, url, 'saves', ['socketPath'])
  requireWholeName(url, 'saves')
  const missing = 'saves in MariaDB or MySQL need their driver: npm install mysql2'
  const { createPool } = await withDrivers(['mysql2'], () => import('mysql2/promise'), missing)
  const tls = mariadbTlsOf(text)
  const ofPool = [...url.searchParams].filter(([name]) => OF_POOL.includes(name))
  const pool = createPool({
    uri: withoutParameters(url.href, isAboutMariadbTls),
    connectionLimit: DEFAULT_CONNECTIONS,
    ...Object.fromEntries(ofPool),
    ...(connections && { connectionLimit: connections }),
    ...(await tlsOptionsOf(tls, environment.disk)),
  })
  dedicate(pool)
  borrowerOf(pool).keepWarm(IDLE_CONNECTION_MS)
  closeIdleConnections(pool, environment.scheduler)
  if (tls.mode === 'verify-full') verifyName(pool)
  if (tls.mode === 'preferred')
    fallBackToClearText(pool.pool, () =>
      logger.warn({}, 'the database of saves offers no usable TLS, so saves travel in clear text'),
    )
  let needsDatabase = false
  return {
    defaultNames: TABLES,
    open: (name, options) => {
      needsDatabase ||= !name.includes('.')
      return mariadbSaves(pool, name, options)
    },
    async ping(signal) {
      const [[database]] = await borrowerOf(pool)
        .run(signal, (runCall) => runCall((execute) => execute<[[unknown]]>('SELECT DATABASE()')))
        .catch((error: Error) => {
          throw settingsOf(pool.pool).ssl ? error : withAdviceOnTls(error)
        })
      // The URL cannot tell, because the server or a proxy may choose the database, as `init_connect` does.
      if (needsDatabase && database === null)
        throw new ConfigError(
          'saves: the URL names no database. Add it after the host, as in mysql://game@db.internal/game',
        )
    },
    close: () => pool.end(),
  }
}

/** A server that insists on TLS may say so, or merely deny access as for a wrong password. */
function withAdviceOnTls(cause: Error & { readonly errno?: number }): Error {
  const remedy = 'add ssl-mode=REQUIRED to the parameters of the URL'
  if (cause.errno === ER_SECURE_TRANSPORT_REQUIRED)
    return new Error(`it insists on TLS, so ${remedy}`, { cause })
  if (cause.errno !== ER_ACCESS_DENIED) return cause
  return new Error(
    `${cause.message}. If the password is right, the server may insist on TLS; then ${remedy}`,
    { cause },
  )
}

async function tlsOptionsOf({ files, mode = 'off', ofDriver }: MariadbTls, disk: Disk): Promise<PoolOptions> {
  if (mode === 'off') return {}
  if (typeof ofDriver === 'string') return { ssl: ofDriver }
  const contents: Record<string, string> = {}
  for (const [name, path] of Object.entries(files)) {
    const text = await readTextFile(disk, path, MAX_PEM_BYTES)
    if (text === undefined && mode === 'preferred') continue
    if (text === undefined)
      throw new ConfigError(
        `saves: the URL names the file ${path} for TLS, which does not exist; correct that path`,
      )
    contents[name] = text
  }
  return { ssl: { ...contents, ...ofDriver, rejectUnauthorized: verifies(mode) } }
}

function verifyName(pool: Pool): void {
  const settings = settingsOf(pool.pool)
  Object.assign(settings, dialling(settings), { ssl: { ...(settings.ssl as object), verifyIdentity: true } })
}

/** The driver's own `idleTimeout` works only together with `maxIdle`, which closes a connection within a second of its use. */
function closeIdleConnections({ pool }: Pool, scheduler: Scheduler): void {
  const timers = new WeakMap<object, Timer>()
  pool.on('acquire', (connection) => timers.get(connection)?.cancel())
  pool.on('release', (connection) => {
    const timer = scheduler.after(IDLE_CONNECTION_MS, () => connection.destroy())
    timers.set(connection, timer)
  })
}
