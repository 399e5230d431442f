import type { Kysely, RawBuilder, Transaction } from 'kysely'
import type { CrashLoss } from '../../base/ports/backend.js'
import type { ColumnTypes } from './migrations.js'
import type { SqlTables } from './sql-tables.js'

/** What `BackendSession` says of the store. */
export interface SqlStore {
  readonly identity: string
  readonly losesOnCrash: CrashLoss
  readonly warnings: readonly string[]
}

/** Everything in which one database differs from another, for the session of one server. */
export interface SqlEngine {
  readonly db: Kysely<SqlTables>
  readonly columns: ColumnTypes
  /** Milliseconds by the clock of the database. */
  readonly nowMs: RawBuilder<number>
  /** The column `bytes`, as a query selects it. */
  readonly bytes: RawBuilder<Uint8Array>
  /** Whether `select … for update` exists. Without it a transaction has the whole database. */
  readonly locksRows: boolean
  /** Connects. @throws BackendRefusedError when the database cannot be used as it is */
  open(): Promise<void>
  /** Asked once the tables are there. */
  store(): Promise<SqlStore>
  /** Runs a transaction once. It sees everything that was committed before it got its locks. */
  transact<Result>(body: (transaction: Transaction<SqlTables>) => Promise<Result>): Promise<Result>
  /** Whether the database rolled the transaction back because it conflicted with another. */
  isConflict(error: unknown): boolean
  hasTable(db: Kysely<SqlTables>, name: string): Promise<boolean>
  /** Runs `body` under a lock that all servers share. */
  exclusively(body: (db: Kysely<SqlTables>) => Promise<void>): Promise<void>
  /** Wakes other servers: all, or those that are named. It is called after the commit. */
  wake(servers?: readonly string[]): Promise<void>
  /** Translates a driver error into one of this package's, with no secrets in it. */
  explain(error: unknown): Error
  /** Idempotent. Ends what is under way. */
  close(): Promise<void>
}

/** Two servers that create the same row conflict once. A deadlock has one victim, so each round lets another one through. */
const MAX_ATTEMPTS = 10

/** Runs a transaction, and again when another one was in its way, or a row that it inserts was there. */
export async function inTransaction<Result>(
  engine: SqlEngine,
  body: (transaction: Transaction<SqlTables>, isRepeated: boolean) => Promise<Result>,
): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await engine.transact((transaction) => body(transaction, attempt > 1))
    } catch (error) {
      if (attempt === MAX_ATTEMPTS || !engine.isConflict(error)) throw error
    }
  }
}
