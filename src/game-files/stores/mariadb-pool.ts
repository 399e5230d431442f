import type { EventEmitter } from 'node:events'
import { Borrower, type Loan, type PoolDriver } from './borrower.js'

/** The errors for an option such as `read_only`, for a read-only transaction and for a server in read-only mode. */
const READ_ONLY_ERRORS: ReadonlySet<unknown> = new Set([1290, 1792, 1836])
const STATUS_IN_TRANSACTION = 1
const STATUS_AUTOCOMMIT = 2
/** Overrides the settings of the game's pool that change the shape of rows. */
const PLAIN_ROWS = {
  rowsAsArray: true,
  nestTables: false,
  typeCast: (_field: unknown, next: () => unknown) => next(),
}

/** What `mariadbSaves` needs of a pool of `mysql2/promise`. */
export interface MariadbSavesPool {
  /** Borrows a connection. */
  getConnection(): Promise<{
    /** Runs a prepared statement. */
    execute(statement: { sql: string }, values: Buffer[]): Promise<[unknown, unknown]>
    /** Commits, for a pool without autocommit. */
    commit(): Promise<void>
    /** Ends the transaction of a statement that has failed. */
    rollback(): Promise<void>
    /** Returns the connection to its pool. */
    release(): void
  }>
}

/** Runs one statement in a transaction of its own. */
export type Execute = <Result>(sql: string, values?: readonly string[]) => Promise<Result>

/** The objects of the callback API, which those of `mysql2/promise` wrap. A game's own wrapper may hide them. */
interface CoreConnection {
  readonly stream?: { destroy(error?: Error): void }
  readonly authorized?: boolean
  readonly serverStatus?: number
}

interface CorePool extends Partial<EventEmitter> {
  /** No public member leads to a connection that is still being opened. */
  readonly _allConnections?: { toArray?(): CoreConnection[] }
}

type Connection = Awaited<ReturnType<MariadbSavesPool['getConnection']>> & {
  readonly connection?: CoreConnection
  destroy?(): void
}

/** Stores that share a pool share what is known about its connections, and add one listener to it. */
const BORROWERS = new WeakMap<object, Borrower<Execute>>()

export function borrowerOf(pool: MariadbSavesPool): Borrower<Execute> {
  const core = (pool as { pool?: CorePool }).pool
  // A game's wrapper may route its calls elsewhere, so only the driver's own pools stand for their core.
  const isOwn = core?._allConnections !== undefined && 'releaseConnection' in pool
  const key = isOwn ? core : pool
  const borrower = BORROWERS.get(key) ?? new Borrower(driverOf(pool, isOwn ? core : undefined))
  BORROWERS.set(key, borrower)
  return borrower
}

function driverOf(pool: MariadbSavesPool, core: CorePool | undefined): PoolDriver<Execute> {
  return {
    borrow: async () => loanOf(await pool.getConnection()),
    onConnect: core && ((listener) => core.on?.('connection', listener)),
    connecting: () =>
      (core?._allConnections?.toArray?.() ?? []).flatMap(({ authorized, stream }) =>
        authorized === false && stream ? [stream] : [],
      ),
    isReadOnly: (error) => READ_ONLY_ERRORS.has((error as { errno?: number })?.errno),
  }
}

function loanOf(connection: Connection): Loan<Execute> {
  return {
    connection: (sql, values) => execute(connection, sql, values),
    identity: connection.connection ?? connection,
    ping: () => execute(connection, 'DO 1'),
    release: () => connection.release(),
    discard() {
      if (connection.destroy) connection.destroy()
      else connection.release()
      // The driver only half-closes the socket, which a silent server never completes.
      connection.connection?.stream?.destroy()
    },
  }
}

/** Values travel as the bytes of a prepared statement, which no character set and no SQL mode alters. */
async function execute<Result>(
  connection: Connection,
  sql: string,
  values: readonly string[] = [],
): Promise<Result> {
  try {
    const [result] = await connection.execute(
      { sql, ...PLAIN_ROWS },
      values.map((value) => Buffer.from(value)),
    )
    // With autocommit, no lock outlasts the statement, even if this process freezes.
    const status = connection.connection?.serverStatus ?? 0
    if (status & STATUS_IN_TRANSACTION || !(status & STATUS_AUTOCOMMIT)) await connection.commit()
    return result as Result
  } catch (error) {
    await connection.rollback().catch(() => undefined)
    throw error
  }
}
