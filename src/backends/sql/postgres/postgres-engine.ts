import { type Kysely, type RawBuilder, sql, type Transaction } from 'kysely'
import { BackendReadOnlyError, BackendRefusedError } from '../../../base/model/errors.js'
import type { BackendConnectOptions } from '../../../base/ports/backend.js'
import { contentHash } from '../../../base/util/content-hash.js'
import type { ColumnTypes } from '../migrations.js'
import type { SqlEngine, SqlStore } from '../sql-engine.js'
import { SqlPoller } from '../sql-poller.js'
import type { SqlTables } from '../sql-tables.js'
import { BYTES_AS_BASE64 } from './base64-bytes.js'
import type { PostgresConnections } from './postgres-connections.js'
import { explainPostgres, isPostgresConflict } from './postgres-errors.js'

const OLDEST = 130_000

export interface PostgresEngineOptions extends BackendConnectOptions {
  readonly db: Kysely<SqlTables>
  readonly connections: PostgresConnections
  readonly prefix: string
  readonly warnings: readonly string[]
}

/**
 * The engine for PostgreSQL. Each commit is followed by a separate NOTIFY, because transactions that notify
 * serialise their commits. A connection pooler may lose notifications, so the session polls until the first one
 * arrives.
 */
export class PostgresEngine implements SqlEngine {
  readonly db: Kysely<SqlTables>
  readonly locksRows = true
  readonly bytes = BYTES_AS_BASE64
  readonly nowMs: RawBuilder<number> = sql`floor(extract(epoch from clock_timestamp()) * 1000)::bigint`
  readonly columns: ColumnTypes
  private readonly channel: string
  private readonly poller: SqlPoller
  /** The listener's process id, by which the session ignores its own notifications. */
  private processId = 0

  constructor(private readonly options: PostgresEngineOptions) {
    const { clusterId, db, prefix } = options
    this.db = db
    // Longer names are refused.
    this.channel = `silo_${contentHash(`${prefix}/${clusterId}`).slice(0, 32)}`
    this.poller = new SqlPoller(db, options)
    this.columns = {
      prefix,
      name: sql`text collate "C"`,
      bytes: 'bytea',
      id: sql`bigint generated always as identity`,
      table: sql``,
      transient: sql`unlogged`,
    }
  }

  /** The identity includes the table's file node, which changes when the table is restored or rewritten. */
  async store(): Promise<SqlStore> {
    const { connections, prefix, warnings } = this.options
    const { rows } = await sql<{ file: string; commit: string; fsync: string }>`
      select pg_relation_filenode(${connections.listener.escapeIdentifier(`${prefix}_logs`)}::regclass)::text as file,
        current_setting('synchronous_commit') as commit, current_setting('fsync') as fsync`.execute(this.db)
    const { commit, file, fsync } = rows[0]!
    return {
      identity: `${connections.startedAt}/${file}`,
      losesOnCrash: fsync === 'off' ? 'everything' : commit === 'off' ? 'latest' : 'nothing',
      warnings,
    }
  }

  /** @throws BackendReadOnlyError, BackendRefusedError */
  async open(): Promise<void> {
    const { connections, onNews, serverId } = this.options
    const { listener } = connections
    await connections.open()
    const { rows } = await listener.query(`select pg_is_in_recovery() as copies, pg_backend_pid() as process,
      current_setting('server_version_num')::int as version,
      current_setting('transaction_read_only') = 'on' as refuses`)
    const { copies, process, refuses, version } = rows[0]
    this.processId = process
    if (version < OLDEST)
      throw new BackendRefusedError(`PostgreSQL 13 or newer expected, not ${Math.floor(version / 10_000)}`)
    if (copies || refuses)
      throw new BackendReadOnlyError(
        copies
          ? 'PostgreSQL: this server is a standby. Connect to the primary server'
          : 'PostgreSQL: the database takes no writes. Set default_transaction_read_only to off',
      )
    listener.on('notification', ({ payload = '' }) => {
      this.poller.stop()
      const [from, to] = payload.split('\n')
      if (from === String(process)) return
      if (to === undefined) onNews()
      else if (to === serverId) onNews('messages')
    })
    await listener.query(`listen ${listener.escapeIdentifier(this.channel)}`)
    this.poller.start()
  }

  transact<Result>(body: (transaction: Transaction<SqlTables>) => Promise<Result>): Promise<Result> {
    return this.db.transaction().execute(body)
  }

  isConflict(error: unknown): boolean {
    return isPostgresConflict(error)
  }

  async hasTable(db: Kysely<SqlTables>, name: string): Promise<boolean> {
    // `to_regclass` would answer from a cache, which misses what was made while this transaction waited for its lock.
    const { rows } = await sql<{ found: boolean }>`
      select exists (
        select from pg_class where relname = ${`${this.options.prefix}_${name}`} and pg_table_is_visible(oid)
      ) as found`.execute(db)
    return rows[0]!.found
  }

  async exclusively(body: (db: Kysely<SqlTables>) => Promise<void>): Promise<void> {
    await this.transact(async (db) => {
      await sql`select pg_advisory_xact_lock(hashtext(${`silo-mesh/${this.options.prefix}`}))`.execute(db)
      await body(db)
    })
  }

  async wake(servers?: readonly string[]): Promise<void> {
    const { processId } = this
    const payloads = servers?.map((server) => `${processId}\n${server}`) ?? [String(processId)]
    await sql`select pg_notify(${this.channel}, payload) from unnest(${payloads}::text[]) as payload`.execute(
      this.db,
    )
  }

  explain(error: unknown): Error {
    return explainPostgres(error)
  }

  close(): Promise<void> {
    this.poller.stop()
    return this.options.connections.close()
  }
}
