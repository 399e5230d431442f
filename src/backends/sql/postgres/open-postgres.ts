import { Kysely } from 'kysely'
import type { SqlPlace } from '../settings.js'
import { SqlSession } from '../sql-session.js'
import { type SqlTables, TablePrefix } from '../sql-tables.js'
import { decodeBase64Bytes } from './base64-bytes.js'
import { PostgresConnections } from './postgres-connections.js'
import { LimitedPostgresDialect } from './postgres-dialect.js'
import { PostgresEngine } from './postgres-engine.js'
import { inSchema } from './postgres-schema.js'
import { postgresSettings } from './postgres-settings.js'

/** Connects, and creates the tables if they are not there. */
export async function openPostgres(place: SqlPlace): Promise<SqlSession> {
  const { prefix } = place
  const { config, warnings } = await inSchema(postgresSettings(place), place)
  const connections = new PostgresConnections(config)
  const dialect = new LimitedPostgresDialect({ pool: connections })
  const db = new Kysely<SqlTables>({ dialect, plugins: [new TablePrefix(prefix), decodeBase64Bytes] })
  const engine = new PostgresEngine({ ...place, db, connections, warnings })
  return SqlSession.open(engine, place)
}
