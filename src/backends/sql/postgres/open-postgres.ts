import { Kysely } from 'kysely'
import { type SqlPlace, urlWith } from '../settings.js'
import { SqlSession } from '../sql-session.js'
import { type SqlTables, TablePrefix } from '../sql-tables.js'
import { decodeBase64Bytes } from './base64-bytes.js'
import { PostgresConnections } from './postgres-connections.js'
import { LimitedPostgresDialect } from './postgres-dialect.js'
import { PostgresEngine } from './postgres-engine.js'

/** Connects, and creates the tables if they are not there. */
export async function openPostgres(place: SqlPlace): Promise<SqlSession> {
  const { driver, prefix } = place
  const connections = new PostgresConnections(urlWith(place, 'parameter'), driver)
  const dialect = new LimitedPostgresDialect({ pool: connections.pool })
  const db = new Kysely<SqlTables>({ dialect, plugins: [new TablePrefix(prefix), decodeBase64Bytes] })
  const engine = new PostgresEngine({ ...place, db, connections })
  return SqlSession.open(engine, place)
}
