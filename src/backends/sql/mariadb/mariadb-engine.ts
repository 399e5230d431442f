import { type Kysely, type RawBuilder, sql, type Transaction } from 'kysely'
import { BackendReadOnlyError, BackendRefusedError } from '../../../base/model/errors.js'
import type { BackendConnectOptions } from '../../../base/ports/backend.js'
import { contentHash } from '../../../base/util/content-hash.js'
import type { ColumnTypes } from '../migrations.js'
import type { SqlEngine, SqlStore } from '../sql-engine.js'
import { SqlPoller } from '../sql-poller.js'
import type { SqlTables } from '../sql-tables.js'
import type { MariaConnections } from './mariadb-connections.js'
import { explainMaria, isMariaConflict } from './mariadb-errors.js'

const VERSION = /(\d+)\.(\d+)\.\d+-MariaDB/i
/** The largest piece, as the driver writes it: two digits for each byte. */
const LEAST_PACKET = 13 * 1024 * 1024
const LOCK_SECONDS = 8

export interface MariaEngineOptions extends BackendConnectOptions {
  readonly db: Kysely<SqlTables>
  readonly connections: MariaConnections
  readonly prefix: string
  readonly warnings: readonly string[]
}

interface Variables {
  readonly version: string
  /** A number, and from MariaDB 12 on a word. */
  readonly refuses: number | string
  readonly packet: number
}

/** The engine for MariaDB, which has no notifications, so each session polls. */
export class MariaEngine implements SqlEngine {
  readonly db: Kysely<SqlTables>
  readonly locksRows = true
  readonly bytes = sql.ref<Uint8Array>('bytes')
  readonly nowMs: RawBuilder<number> = sql`floor(unix_timestamp(current_timestamp(3)) * 1000)`
  readonly columns: ColumnTypes
  private readonly poller: SqlPoller

  constructor(private readonly options: MariaEngineOptions) {
    const { db, prefix } = options
    this.db = db
    this.poller = new SqlPoller(db, options)
    this.columns = {
      prefix,
      name: sql`varchar(200)`,
      bytes: sql`longblob`,
      id: sql`bigint auto_increment`,
      // Compares byte by byte, and spaces at the end count.
      table: sql`engine = InnoDB default charset = utf8mb4 collate = utf8mb4_nopad_bin`,
      transient: sql``,
    }
  }

  /** @throws BackendReadOnlyError, BackendRefusedError */
  async open(): Promise<void> {
    const { rows } = await sql<Variables>`select version() as version, @@global.read_only as refuses,
      @@max_allowed_packet as packet`.execute(this.db)
    const { packet, refuses, version } = rows[0]!
    const [, major, minor] = VERSION.exec(version) ?? []
    if (Number(major) * 100 + Number(minor) < 1006 || major === undefined)
      throw new BackendRefusedError(`MariaDB 10.6 or newer expected, not ${version}`)
    if (!['0', 'OFF'].includes(String(refuses)))
      throw new BackendReadOnlyError('MariaDB takes no writes (read_only). Connect to the primary server')
    if (packet < LEAST_PACKET)
      throw new BackendRefusedError(
        `MariaDB limits statements to ${packet} bytes. Raise max_allowed_packet to 16M`,
      )
    this.poller.start()
  }

  /**
   * The identity includes the server's start time and the table's creation time, so a restart or a recreated table
   * counts as another store.
   */
  async store(): Promise<SqlStore> {
    const { rows } = await sql<{ identity: string; isSynced: number }>`
      select concat_ws('/', @@hostname, @@port, unix_timestamp() - variable_value, (
          select unix_timestamp(create_time) from information_schema.tables
          where table_schema = database() and table_name = ${`${this.options.prefix}_logs`}
        )) as identity,
        @@innodb_flush_log_at_trx_commit in (1, 3) and (not @@log_bin or @@sync_binlog = 1) as isSynced
      from information_schema.global_status where variable_name = 'UPTIME'`.execute(this.db)
    const { identity, isSynced } = rows[0]!
    return { identity, losesOnCrash: isSynced ? 'nothing' : 'latest', warnings: this.options.warnings }
  }

  transact<Result>(body: (transaction: Transaction<SqlTables>) => Promise<Result>): Promise<Result> {
    return this.db.transaction().execute(body)
  }

  isConflict(error: unknown): boolean {
    return isMariaConflict(error)
  }

  async hasTable(db: Kysely<SqlTables>, name: string): Promise<boolean> {
    const { rows } = await sql`select 1 from information_schema.tables
      where table_schema = database() and table_name = ${`${this.options.prefix}_${name}`}`.execute(db)
    return rows.length > 0
  }

  /** Uses a connection-level lock, because DDL statements commit implicitly. */
  exclusively(body: (db: Kysely<SqlTables>) => Promise<void>): Promise<void> {
    const name = `silo_${contentHash(this.options.prefix).slice(0, 32)}`
    return this.db.connection().execute(async (db) => {
      const { rows } = await sql<{ has: number }>`select get_lock(${name}, ${LOCK_SECONDS}) as has`.execute(
        db,
      )
      if (rows[0]!.has !== 1) throw new Error('another server creates the tables')
      try {
        await body(db)
      } finally {
        await sql`select release_lock(${name})`.execute(db)
      }
    })
  }

  /** Does nothing, because the other servers poll. */
  async wake(): Promise<void> {}

  explain(error: unknown): Error {
    return explainMaria(error)
  }

  close(): Promise<void> {
    this.poller.stop()
    return this.options.connections.close()
  }
}
