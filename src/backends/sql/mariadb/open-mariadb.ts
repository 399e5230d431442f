import { CompiledQuery, type DatabaseConnection, Kysely, MysqlDialect } from 'kysely'
import { type SqlPlace, urlWith } from '../settings.js'
import { SqlSession } from '../sql-session.js'
import { type SqlTables, TablePrefix } from '../sql-tables.js'
import { MariaConnections } from './mariadb-connections.js'
import { MariaEngine } from './mariadb-engine.js'

/** A server that freezes in a transaction blocks others for so many seconds. */
const IDLE_SECONDS = 5
const SETTINGS = [
  'set session transaction isolation level read committed',
  `set session idle_transaction_timeout = ${IDLE_SECONDS}, innodb_lock_wait_timeout = ${IDLE_SECONDS}, sql_mode = 'STRICT_ALL_TABLES'`,
].map((text) => CompiledQuery.raw(text))
const STARTED = CompiledQuery.raw(
  "select unix_timestamp() - variable_value as started from information_schema.global_status where variable_name = 'UPTIME'",
)

/** Connects, and creates the tables if they are not there. */
export async function openMaria(place: SqlPlace): Promise<SqlSession> {
  const { driver, prefix } = place
  const connections = new MariaConnections(urlWith(place, 'password'), driver)
  let first: unknown
  const onCreateConnection = async (connection: DatabaseConnection) => {
    const { rows } = await connection.executeQuery(STARTED)
    const { started } = rows[0] as { started: unknown }
    first ??= started
    // A restarted database may have lost writes that this session has seen.
    if (started !== first) throw new Error('the database has restarted')
    for (const each of SETTINGS) await connection.executeQuery(each)
  }
  const dialect = new MysqlDialect({ pool: connections.pool, onCreateConnection })
  const db = new Kysely<SqlTables>({ dialect, plugins: [new TablePrefix(prefix)] })
  return SqlSession.open(new MariaEngine({ ...place, db, connections }), place)
}
