import { Kysely, MysqlDialect } from 'kysely'
import type { SqlPlace } from '../settings.js'
import { SqlSession } from '../sql-session.js'
import { type SqlTables, TablePrefix } from '../sql-tables.js'
import { MariaConnections } from './mariadb-connections.js'
import { MariaEngine } from './mariadb-engine.js'
import { mariaSettings } from './mariadb-settings.js'

/** Connects, and creates the tables if they are not there. */
export async function openMaria(place: SqlPlace): Promise<SqlSession> {
  const { config, isTlsOptional, warnings } = mariaSettings(place)
  const connections = new MariaConnections(config, isTlsOptional)
  const dialect = new MysqlDialect({ pool: connections })
  const db = new Kysely<SqlTables>({ dialect, plugins: [new TablePrefix(place.prefix)] })
  return SqlSession.open(new MariaEngine({ ...place, db, connections, warnings }), place)
}
