import type { EventEmitter } from 'node:events'
import { pause } from '../base/util/deadline.js'
import { createRealEnvironment } from '../platform/real-environment.js'
import { Borrower, type Loan, type PoolDriver } from './borrower.js'

/** The errors for an option such as `read_only`, for a read-only transaction and for a server in read-only mode. */
const READ_ONLY_ERRORS: ReadonlySet<unknown> = new Set([1290, 1792, 1836])
const LOCK_WAIT_TIMEOUT = 1205
/**
 * A statement that waits for a lock may not notice that its client has gone, so it waits for a second at a time, and is
 * repeated while its call lasts. `KILL QUERY` would be worse: it needs another connection, behind a proxy it can hit
 * another server's thread, and MariaDB reports success for a commit whose wait for a replica it has ended.
 * `sql_safe_updates` is turned off, because it forbids the join that writes several saves.
 */
const LIMIT_LOCK_WAITS = `SET @silo_table_wait = @@lock_wait_timeout, @silo_row_wait = @@innodb_lock_wait_timeout,
  @silo_safe_updates = @@sql_safe_updates, SESSION lock_wait_timeout = 1, SESSION innodb_lock_wait_timeout = 1, SESSION sql_safe_updates = 0`
const RESTORE_LOCK_WAITS =
  'SET SESSION lock_wait_timeout = @silo_table_wait, SESSION innodb_lock_wait_timeout = @silo_row_wait, SESSION sql_safe_updates = @silo_safe_updates'
/** MariaDB takes the limits for one statement, which saves two round trips. */
const WITH_LIMITED_WAITS =
  'SET STATEMENT lock_wait_timeout = 1, innodb_lock_wait_timeout = 1, sql_safe_updates = 0 FOR'
const WITHOUT_ROW_WAITS =
  'SET STATEMENT lock_wait_timeout = 1, innodb_lock_wait_timeout = 0, sql_safe_updates = 0 FOR'
/** MySQL has no limit below a second, so a statement that must not wait has this after its `FOR UPDATE`. MariaDB skips it. */
export const NOWAIT = '/*!80001 NOWAIT */'
/** Only MariaDB runs this kind of comment. A proxy may announce another version than that of its server. */
const IS_MARIADB = 'SELECT 1 FROM DUAL WHERE 0 /*M! + 1 */'
/** Twice the limit of a wait for a lock. A statement that takes longer is probably on a silent connection. */
const END_LIMIT_MS = 2_000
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

/** Runs one statement in a transaction of its own. With `waits: false`, it fails on a lock. */
export type Execute = <Result>(
  sql: string,
  values?: readonly string[],
  options?: { readonly waits: boolean },
) => Promise<Result>

/** Runs the statements of one call. The connection has the game's settings again afterwards. */
export type RunCall = <Result>(work: (execute: Execute) => Promise<Result>) => Promise<Result>

/** The objects of the callback API, which those of `mysql2/promise` wrap. A game's own wrapper may hide them. */
interface CoreConnection {
  readonly stream?: { destroy(error?: Error): void }
  readonly authorized?: boolean
  readonly serverStatus?: number
}

interface CorePool extends Partial<EventEmitter> {
  readonly config?: { readonly connectionLimit?: number }
  /** No public member leads to a connection that is still being opened. */
  readonly _allConnections?: { toArray?(): CoreConnection[] }
  readonly _freeConnections?: { readonly length: number }
}

type Connection = Awaited<ReturnType<MariadbSavesPool['getConnection']>> & {
  readonly connection?: CoreConnection
  destroy?(): void
}

const { scheduler } = createRealEnvironment()

/** Stores that share a pool share what is known about its connections, and add one listener to it. */
const BORROWERS = new WeakMap<object, Borrower<RunCall>>()

/** The answer to `IS_MARIADB` for each open connection. */
const ARE_MARIADB = new WeakMap<object, boolean>()

const DEDICATED_POOLS = new WeakSet<MariadbSavesPool>()
/** The connections of dedicated pools on which the lock timeouts have been set. */
const LIMITED = new WeakSet<object>()

/** Declares that only stores use this pool. Its connections then keep their limits, which saves two round trips of each call on MySQL. */
export function dedicate(pool: MariadbSavesPool): void {
  DEDICATED_POOLS.add(pool)
}

export function borrowerOf(pool: MariadbSavesPool): Borrower<RunCall> {
  const core = (pool as { pool?: CorePool }).pool
  // A game's wrapper may route its calls elsewhere, so only the driver's own pools stand for their core.
  const isOwn = core?._allConnections !== undefined && 'releaseConnection' in pool
  const key = isOwn ? core : pool
  const borrower = BORROWERS.get(key) ?? new Borrower(driverOf(pool, isOwn ? core : undefined))
  BORROWERS.set(key, borrower)
  return borrower
}

function driverOf(pool: MariadbSavesPool, core: CorePool | undefined): PoolDriver<RunCall> {
  return {
    size: core?.config?.connectionLimit,
    borrow: async () => new MariadbLoan(await pool.getConnection(), DEDICATED_POOLS.has(pool)),
    idle: () => core?._freeConnections?.length ?? 0,
    onConnect: core && ((listener) => core.on?.('connection', listener)),
    connecting: () =>
      (core?._allConnections?.toArray?.() ?? []).flatMap(({ authorized, stream }) =>
        authorized === false && stream ? [stream] : [],
      ),
    isReadOnly: (error) => READ_ONLY_ERRORS.has((error as { errno?: number })?.errno),
  }
}

class MariadbLoan implements Loan<RunCall> {
  readonly identity: object
  private isDiscarded = false
  /** Set while the connection has other settings than the game's. */
  private isAltered = false
  private call: Promise<unknown> | undefined

  constructor(
    private readonly borrowed: Connection,
    private readonly isDedicated: boolean,
  ) {
    this.identity = borrowed.connection ?? borrowed
  }

  readonly connection: RunCall = (work) => {
    const call = this.withLimitedWaits(work).finally(() => {
      this.call = undefined
    })
    this.call = call
    return call
  }

  ping(): Promise<unknown> {
    return execute(this.borrowed, 'DO 1')
  }

  release(): void {
    if (this.call || this.isAltered) this.close()
    else this.borrowed.release()
  }

  discard(): void {
    this.isDiscarded = true
    if (this.call) void this.closeAfter(this.call)
    else this.close()
  }

  private async withLimitedWaits<Result>(work: (execute: Execute) => Promise<Result>): Promise<Result> {
    if (!ARE_MARIADB.has(this.identity))
      ARE_MARIADB.set(this.identity, (await execute<unknown[]>(this.borrowed, IS_MARIADB)).length > 0)
    if (ARE_MARIADB.get(this.identity))
      return work((sql, values, options) => {
        const limits = options?.waits === false ? WITHOUT_ROW_WAITS : WITH_LIMITED_WAITS
        return this.executeOnceUnlocked(`${limits} ${sql}`, values, options)
      })
    if (this.isDedicated) {
      if (!LIMITED.has(this.identity)) await execute(this.borrowed, LIMIT_LOCK_WAITS)
      LIMITED.add(this.identity)
      return work((...statement) => this.executeOnceUnlocked(...statement))
    }
    this.isAltered = true
    await execute(this.borrowed, LIMIT_LOCK_WAITS)
    try {
      return await work((...statement) => this.executeOnceUnlocked(...statement))
    } finally {
      // If the settings cannot be restored, the connection is closed. That failure must not hide the outcome of the work.
      this.isAltered = await execute(this.borrowed, RESTORE_LOCK_WAITS).then(
        () => false,
        () => true,
      )
    }
  }

  private async executeOnceUnlocked<Result>(
    sql: string,
    values?: readonly string[],
    { waits } = { waits: true },
  ): Promise<Result> {
    while (!this.isDiscarded) {
      try {
        return await execute(this.borrowed, sql, values)
      } catch (error) {
        if (!waits || (error as { errno?: number })?.errno !== LOCK_WAIT_TIMEOUT) throw error
      }
    }
    throw new Error('the call was given up')
  }

  private async closeAfter(call: Promise<unknown>): Promise<void> {
    const ended = new AbortController()
    void Promise.allSettled([call]).then(() => ended.abort())
    await pause(scheduler, END_LIMIT_MS, ended.signal)
    this.close()
  }

  private close(): void {
    if (this.borrowed.destroy) this.borrowed.destroy()
    else this.borrowed.release()
    // The driver only half-closes the socket, which a silent server never completes.
    this.borrowed.connection?.stream?.destroy()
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
    if (mayBeInTransaction(connection)) await connection.commit()
    return result as Result
  } catch (error) {
    if (mayBeInTransaction(connection)) await connection.rollback().catch(() => undefined)
    throw error
  }
}

/** With autocommit, a statement ends its own transaction, so no lock outlasts it even if this process freezes. */
function mayBeInTransaction({ connection }: Connection): boolean {
  const status = connection?.serverStatus ?? 0
  return (status & STATUS_IN_TRANSACTION) !== 0 || (status & STATUS_AUTOCOMMIT) === 0
}
