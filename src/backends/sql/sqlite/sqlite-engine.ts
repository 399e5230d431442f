import { statSync } from 'node:fs'
import { Kysely, type RawBuilder, type SqliteDatabase, sql, type Transaction } from 'kysely'
import { isOlderVersion } from '../../../base/util/older-version.js'
import { monotonicMs, pauseMs } from '../../real-time.js'
import type { ColumnTypes } from '../migrations.js'
import type { SqlEngine, SqlStore } from '../sql-engine.js'
import { type SqlTables, TablePrefix } from '../sql-tables.js'
import { ImmediateSqliteDialect, openDatabase } from './sqlite-driver.js'
import { explainSqlite, isSqliteBusy, isSqliteConflict } from './sqlite-errors.js'

/** How long a transaction waits for those of other processes. */
const BUSY_MS = 5_000
/** How often a session checks for writes by others. A check only reads a counter in shared memory. */
const LOOK_MS = 5
const WAL_RESET_FIXED = '3.51.3'

export interface SqliteFile {
  readonly path: string
  readonly prefix: string
  readonly synchronous: 'normal' | 'full'
}

/** SQLite, in a thread of its own. All processes of a machine that open the same file share it. */
export class SqliteEngine implements SqlEngine {
  readonly locksRows = false
  readonly bytes = sql.ref<Uint8Array>('bytes')
  readonly nowMs: RawBuilder<number> = sql`cast((julianday('now') - 2440587.5) * 86400000 as integer)`
  readonly columns: ColumnTypes
  readonly db: Kysely<SqlTables>
  private readonly identity: string
  private isClosed = false

  private constructor(
    private readonly database: SqliteDatabase,
    private readonly file: SqliteFile,
    private readonly onNews: () => void,
  ) {
    const { path, prefix } = file
    const dialect = new ImmediateSqliteDialect({ database })
    this.db = new Kysely<SqlTables>({ dialect, plugins: [new TablePrefix(prefix)] })
    this.columns = {
      prefix,
      name: 'text',
      bytes: 'blob',
      id: sql`integer`,
      table: sql``,
      transient: sql``,
    }
    this.identity = identityOf(path)
  }

  /** @throws ConfigError without a driver, BackendRefusedError */
  static async create(file: SqliteFile, onNews: () => void): Promise<SqliteEngine> {
    try {
      return new SqliteEngine(await openDatabase(file.path), file, onNews)
    } catch (error) {
      throw explainSqlite(error)
    }
  }

  async open(): Promise<void> {
    this.pragma(`busy_timeout = ${BUSY_MS}`)
    await this.useWal()
    this.pragma(`synchronous = ${this.file.synchronous}`)
    // On macOS an ordinary sync leaves the data in the drive's cache.
    if (this.file.synchronous === 'full') this.pragma('fullfsync = on')
    // Close the session if the file can no longer be polled.
    this.look().catch(() => this.close())
  }

  /** A crash of the machine may take back the newest writes. A crash of a process takes back nothing. */
  async store(): Promise<SqlStore> {
    const { rows } = await sql<{ version: string }>`select sqlite_version() as version`.execute(this.db)
    const losesOnCrash = this.file.synchronous === 'full' ? 'nothing' : 'latest'
    return { identity: this.identity, losesOnCrash, warnings: warningsAbout(rows[0]!.version) }
  }

  transact<Result>(body: (transaction: Transaction<SqlTables>) => Promise<Result>): Promise<Result> {
    return this.db.transaction().execute(body)
  }

  isConflict(error: unknown): boolean {
    return isSqliteConflict(error)
  }

  async hasTable(db: Kysely<SqlTables>, name: string): Promise<boolean> {
    const table = `${this.file.prefix}_${name}`
    const { rows } = await sql`select 1 from sqlite_master where type = 'table' and name = ${table}`.execute(
      db,
    )
    return rows.length > 0
  }

  exclusively(body: (db: Kysely<SqlTables>) => Promise<void>): Promise<void> {
    return this.transact(body)
  }

  /** Does nothing, because the other servers poll. */
  async wake(): Promise<void> {}

  explain(error: unknown): Error {
    return explainSqlite(error)
  }

  async close(): Promise<void> {
    if (this.isClosed) return
    this.isClosed = true
    this.database.close()
  }

  /**
   * Switching a new file to WAL turns a read lock into a write lock. If another process does the same, waiting could deadlock,
   * so SQLite fails at once in spite of `busy_timeout`.
   */
  private async useWal(): Promise<void> {
    const endMs = monotonicMs() + BUSY_MS
    for (;;) {
      try {
        this.pragma('journal_mode = wal')
        return
      } catch (error) {
        if (!isSqliteBusy(error) || monotonicMs() >= endMs) throw error
      }
      await pauseMs(LOOK_MS)
    }
  }

  private pragma(text: string): unknown {
    const statement = this.database.prepare(`pragma ${text}`)
    if (!statement.reader) return statement.run([])
    const [row] = statement.all([]) as Record<string, unknown>[]
    return Object.values(row ?? {})[0]
  }

  /**
   * Polls `data_version`, which changes when another connection commits. Closes the session if the file has been
   * replaced.
   */
  private async look(): Promise<void> {
    for (let seen: unknown; !this.isClosed; await pauseMs(LOOK_MS)) {
      if (identityOf(this.file.path) !== this.identity) return this.close()
      const version = this.pragma('data_version')
      if (seen !== undefined && version !== seen) this.onNews()
      seen = version
    }
  }
}

export function warningsAbout(version: string): string[] {
  if (!isOlderVersion(version, WAL_RESET_FIXED)) return []
  return [
    `SQLite ${version} may have the WAL-reset bug, which in rare cases damages a file that several processes write: use a Node.js or better-sqlite3 with SQLite ${WAL_RESET_FIXED} or newer`,
  ]
}

/**
 * Names the file itself, not its path; '' when there is none. The birth time is left out, because some file systems
 * report the time of the last change for it.
 */
function identityOf(path: string): string {
  const found = statSync(path, { throwIfNoEntry: false })
  return found ? `${found.dev}-${found.ino}` : ''
}
