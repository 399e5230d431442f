import { withDrivers } from '../../backends/load-drivers.js'
import { requireNoIgnoredPlace, requireWholeName } from '../../base/model/database-url/ignored-parts.js'
import { POSTGRES_SCHEMES, postgresTlsOf, urlForPg } from '../../base/model/database-url/postgres-url.js'
import { parseUrl, readDatabaseUrl } from '../../base/model/database-url/read-url.js'
import { READ_BY_PG, textForPg } from '../../base/model/database-url/text-for-pg.js'
import { borrowerOf, type PostgresSavesPool, READ_ONLY_TRANSACTION } from '../../save-stores/postgres-pool.js'
import { postgresSaves } from '../../save-stores/postgres-saves.js'
import {
  DEFAULT_CONNECTIONS,
  IDLE_CONNECTION_MS,
  type PlaceOptions,
  type SavePlace,
  TABLES,
} from './save-place.js'

/** The driver ignores these, which does no harm to a store whose name has a schema. */
const SCHEMA_PARAMETERS = ['schema', 'currentSchema']
const UNKNOWN_DATABASE = '3D000'
/** How PostgreSQL, its versions before 14 and the proxies of hosting providers say that they require TLS. */
const LACKS_TLS = /no encryption|SSL off|connection is insecure|SSL.* required/i

/** @throws ConfigError */
export async function postgresPlace(
  url: string,
  { connections = DEFAULT_CONNECTIONS, logger }: PlaceOptions,
): Promise<SavePlace> {
  const parsed = readDatabaseUrl(url, { what: 'saves', schemes: POSTGRES_SCHEMES })
  requireNoIgnoredPlace(url, parsed, 'saves', [...READ_BY_PG, ...SCHEMA_PARAMETERS])
  requireWholeName(parsed, 'saves')
  const connectionString = textForPg(parseUrl(urlForPg(url))!, 'saves')
  const missing = 'saves in PostgreSQL need its driver: npm install pg'
  const { default: pg } = await withDrivers(['pg'], () => import('pg'), missing)
  const pool = new pg.Pool({
    connectionString,
    ...(postgresTlsOf(url).bindsChannel && { enableChannelBinding: true }),
    max: connections,
    idleTimeoutMillis: IDLE_CONNECTION_MS,
  })
  // Without a listener, an idle connection that drops would end the process. The error holds the whole client, with its keys.
  pool.on('error', ({ message }) =>
    logger.warn({ cause: message }, 'an idle connection to the database of saves was lost'),
  )
  borrowerOf(pool).keepWarm(IDLE_CONNECTION_MS)
  return {
    defaultNames: TABLES,
    open: (name, options) => {
      if (!name.includes('.')) requireNoIgnoredPlace(url, parsed, 'saves', READ_BY_PG)
      return postgresSaves(pool, name, options)
    },
    ping: (signal) =>
      borrowerOf(pool)
        .run(signal, requirePrimary)
        .catch((error: Error) => {
          throw withAdvice(error, url)
        }),
    close: () => pool.end(),
  }
}

function withAdvice(cause: Error & { readonly code?: string }, url: string): Error {
  const advised = (advice: string) => new Error(`${cause.message}. ${advice}`, { cause })
  if (LACKS_TLS.test(cause.message))
    return advised('The server may insist on TLS; then add sslmode=verify-full to the parameters of the URL')
  if (cause.code === UNKNOWN_DATABASE && !/:\/\/[^/?]*\/[^?]/.test(url))
    return advised(
      'The URL names no database, so add it after the host, as in postgres://game@db.internal/game',
    )
  return cause
}

/** Refuses a read-only replica, whose URL hosting providers show beside that of the primary. */
async function requirePrimary(client: PostgresSavesPool): Promise<void> {
  const query = { text: "SELECT 1 WHERE current_setting('transaction_read_only') = 'off'", values: [] }
  if ((await client.query(query)).rows.length > 0) return
  const message = 'the database is read-only; the URL must lead to the primary'
  throw Object.assign(new Error(message), { code: READ_ONLY_TRANSACTION })
}
