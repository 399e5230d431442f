import { InvalidArgumentError } from '../../base/model/errors.js'
import type { StoredSave } from '../../items/saves/save-options.js'
import { parseJsonBytes } from '../save-format.js'
import type { SerialisedSave } from './save-slot.js'
import { type SaveStores, saveStores } from './save-stores.js'
import { quoteTableName } from './table-name.js'

/** Binary columns, because even the `_bin` collations ignore trailing spaces. */
const COLUMN_TYPES = { id: 'varbinary(765)', state: 'longblob', mark: 'blob' }
/** Overrides the settings of the game's pool that change the shape of rows. */
const PLAIN_ROWS = {
  rowsAsArray: true,
  nestTables: false,
  typeCast: (_field: unknown, next: () => unknown) => next(),
}
/** A smaller state fits into the default `max_allowed_packet` of every version. */
const LARGE_STATE_BYTES = 1_000_000
/** Room in a packet for an id, two marks and the headers. */
const PACKET_OVERHEAD_BYTES = 4_096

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

/**
 * Keeps saves in a table of MariaDB or MySQL, and creates the table if it is missing. The pool comes from `mysql2` or
 * `mysql2/promise`, and stays the game's: end it after the node has stopped.
 * @throws InvalidArgumentError
 */
export function mariadbSaves(
  pool: MariadbSavesPool | { promise(): MariadbSavesPool },
  table: string,
): SaveStores {
  if (
    typeof (pool as Partial<MariadbSavesPool>)?.getConnection !== 'function' ||
    !('promise' in pool || 'pool' in pool)
  )
    throw new InvalidArgumentError(
      'mariadbSaves: the first argument must come from createPool() of the package mysql2',
    )
  const saves = new SaveTable(
    'promise' in pool ? pool.promise() : pool,
    quoteTableName('mariadbSaves', table, '`'),
  )
  return saveStores((id) => ({
    read: () => saves.read(id),
    swap: (expected, save) => saves.swap(id, expected, save),
  }))
}

class SaveTable {
  private prepared: Promise<void> | undefined

  constructor(
    private readonly pool: MariadbSavesPool,
    private readonly name: string,
  ) {}

  async read(id: string): Promise<StoredSave<unknown> | undefined> {
    await this.prepare()
    // A locking read sees the latest commit, whatever the isolation level and the snapshot of the connection.
    const select = `SELECT state, mark FROM ${this.name} WHERE id = ? LOCK IN SHARE MODE`
    const [row] = await this.run<[Buffer, Buffer | null][]>(select, [id])
    if (!row) return undefined
    const [state, mark] = row
    return { state: parseJsonBytes(state, `${id} in table ${this.name}`), mark: mark?.toString() ?? null }
  }

  async swap(id: string, expected: string | null, { json, mark }: SerialisedSave): Promise<boolean> {
    await this.prepare()
    await this.checkSize(id, Buffer.byteLength(json))
    const values = [json, mark, id]
    if (expected !== null) return this.update('mark = ?', [...values, expected])
    // With the driver's default flags, ON DUPLICATE KEY UPDATE reports one row both for an insertion and for a refusal.
    try {
      await this.run(`INSERT INTO ${this.name} (state, mark, id) VALUES (?, ?, ?)`, values)
      return true
    } catch (error) {
      if ((error as { code?: string }).code !== 'ER_DUP_ENTRY') throw error
      return this.update('mark IS NULL', values)
    }
  }

  private async update(condition: string, values: readonly string[]): Promise<boolean> {
    const update = `UPDATE ${this.name} SET state = ?, mark = ? WHERE id = ? AND ${condition}`
    return (await this.run<{ affectedRows: number }>(update, values)).affectedRows === 1
  }

  private prepare(): Promise<void> {
    this.prepared ??= this.checkOrCreate().catch((error: unknown) => {
      this.prepared = undefined
      throw error
    })
    return this.prepared
  }

  /** The table is created only once it is missed, so that a user without that privilege can use an existing one. */
  private async checkOrCreate(): Promise<void> {
    try {
      await this.checkColumns()
    } catch (error) {
      if ((error as { code?: string }).code !== 'ER_NO_SUCH_TABLE') throw error
      const { id, mark, state } = COLUMN_TYPES
      await this.run(
        `CREATE TABLE IF NOT EXISTS ${this.name} (id ${id} PRIMARY KEY, state ${state} NOT NULL, mark ${mark}) ENGINE = InnoDB`,
      )
    }
  }

  /** Other types could merge two ids or truncate a state, and the database would not report either. */
  private async checkColumns(): Promise<void> {
    const columns = await this.run<unknown[][]>(`SHOW COLUMNS FROM ${this.name}`)
    const types = new Map(columns.map(([column, type]) => [String(column), String(type)]))
    for (const [column, type] of Object.entries(COLUMN_TYPES))
      if (types.get(column) !== type)
        throw new InvalidArgumentError(
          `table ${this.name} has no column ${column} of type ${type}; alter it, or give mariadbSaves the name of a new table`,
        )
  }

  /** The server answers an oversized packet by dropping the connection, which would hide the cause. */
  private async checkSize(id: string, bytes: number): Promise<void> {
    if (bytes < LARGE_STATE_BYTES) return
    const [[limit]] = await this.run<[[unknown]]>('SELECT @@max_allowed_packet')
    if (bytes + PACKET_OVERHEAD_BYTES > Number(limit))
      throw new InvalidArgumentError(
        `the save of ${id} has ${bytes} bytes; raise max_allowed_packet of the database, which is ${limit}`,
      )
  }

  /** Values travel as the bytes of a prepared statement, which no character set and no SQL mode alters. */
  private async run<Result>(sql: string, values: readonly string[] = []): Promise<Result> {
    const connection = await this.pool.getConnection()
    try {
      const [result] = await connection.execute(
        { sql, ...PLAIN_ROWS },
        values.map((value) => Buffer.from(value)),
      )
      // This is for pools without autocommit. On the others no lock outlasts the statement, even if this process freezes.
      await connection.commit()
      return result as Result
    } catch (error) {
      await connection.rollback().catch(() => undefined)
      throw error
    } finally {
      connection.release()
    }
  }
}
