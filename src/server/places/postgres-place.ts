import { withDrivers } from '../../backends/load-drivers.js'
import { urlForPg } from '../../base/model/database-url/postgres-url.js'
import { borrowerOf } from '../../game-files/stores/postgres-pool.js'
import { postgresSaves } from '../../game-files/stores/postgres-saves.js'
import {
  DEFAULT_CONNECTIONS,
  IDLE_CONNECTION_MS,
  type PlaceOptions,
  type SavePlace,
  TABLES,
} from './save-place.js'

/** @throws ConfigError */
export async function postgresPlace(
  url: string,
  { connections = DEFAULT_CONNECTIONS, logger }: PlaceOptions,
): Promise<SavePlace> {
  const missing = 'saves in PostgreSQL need its driver: npm install pg'
  const { default: pg } = await withDrivers(['pg'], () => import('pg'), missing)
  const pool = new pg.Pool({
    connectionString: urlForPg(url),
    max: connections,
    idleTimeoutMillis: IDLE_CONNECTION_MS,
  })
  // Without a listener, an idle connection that drops would end the process. The error holds the whole client, with its keys.
  pool.on('error', ({ message }) =>
    logger.warn({ cause: message }, 'an idle connection to the database of saves was lost'),
  )
  return {
    defaultNames: TABLES,
    open: (name, options) => postgresSaves(pool, name, options),
    probe: (signal) =>
      borrowerOf(pool).run(signal, (client) => client.query({ text: 'SELECT 1', values: [] })),
    close: () => pool.end(),
  }
}
