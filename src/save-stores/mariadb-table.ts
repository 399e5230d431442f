import { InvalidArgumentError } from '../base/model/errors.js'
import type { RawSave } from '../saves/writing/save-archive.js'
import type { Borrower } from './borrower.js'
import type { Creation } from './creation.js'
import type { Execute, RunCall } from './mariadb-pool.js'
import { padded } from './mariadb-statements.js'
import type { Swap } from './queue/statement.js'
import { parseJsonBytes } from './save-format.js'
import { type ListedSave, pagesOf } from './save-slot.js'

/** Binary columns, because even the `_bin` collations ignore trailing spaces. */
const COLUMN_TYPES = { id: 'varbinary(765)', state: 'longblob', mark: 'blob' }
/** A smaller state fits into the default `max_allowed_packet` of every version. */
const LARGE_STATE_BYTES = 1_000_000
/** Room in a packet for an id, two marks and the headers. */
const PACKET_OVERHEAD_BYTES = 4_096
/**
 * A session writes a save back to learn that the replicas have it, but an UPDATE that changes nothing is not replicated.
 * Such a write therefore adds or removes a trailing space, which JSON ignores.
 */
const ALTERED_STATE = "CONCAT(?, IF(RIGHT(state, 1) = X'20', X'', X'20'))"
const DUPLICATE_ENTRY = 1062
const NO_SUCH_TABLE = 1146
const NO_SUCH_KEY = 1176

const errnoOf = (error: unknown) => (error as { errno?: number })?.errno
const changesRow = async (result: Promise<{ affectedRows: number }>) => (await result).affectedRows === 1

/** Runs statements on one table of saves, each on a connection of its own. */
export class MariadbSaveTable {
  /**
   * The index hint for the key on `id`, once the table is checked. A statement with this hint fails if the table has
   * lost that key.
   */
  private keyHint: string | undefined
  /** The database's `max_allowed_packet`, which is read for the first write, and again after a lost connection. */
  private packetBytes: number | undefined

  constructor(
    private readonly borrower: Borrower<RunCall>,
    readonly name: string,
    private readonly creation: Creation,
  ) {}

  async readRaw(id: string, signal: AbortSignal, needsPrimary = false): Promise<RawSave | undefined> {
    // Either lock sees the latest commit, whatever the isolation level. A read-only server refuses the first.
    const lock = needsPrimary ? 'FOR UPDATE' : 'LOCK IN SHARE MODE'
    const [row] = await this.run(signal, (execute, hint) =>
      execute<[Buffer | null, Buffer | null][]>(
        `SELECT state, mark FROM ${this.name} ${hint} WHERE id = ? ${lock}`,
        [id],
      ),
    )
    if (!row) return undefined
    const [state, mark] = row
    return { bytes: state ?? Buffer.alloc(0), mark: mark?.toString() ?? null }
  }

  async presentAmong(ids: readonly string[], signal: AbortSignal): Promise<string[]> {
    const values = padded(ids, '')
    const sql = `SELECT id FROM ${this.name} WHERE id IN (${values.map(() => '?')})`
    return (await this.run(signal, (execute) => execute<[Buffer][]>(sql, values))).map(([id]) =>
      id.toString(),
    )
  }

  swap({ expected, id, json, mark }: Swap, signal: AbortSignal): Promise<boolean> {
    return this.run(signal, async (execute, hint) => {
      await checkSize(execute, id, Buffer.byteLength(json))
      const values = [json, mark, id]
      const update = `UPDATE ${this.name} ${hint} SET state = ${expected === mark ? ALTERED_STATE : '?'}, mark = ? WHERE id = ? AND mark`
      if (expected !== null) return changesRow(execute(`${update} = ?`, [...values, expected]))
      // With the driver's default flags, ON DUPLICATE KEY UPDATE reports one row both for an insertion and for a refusal.
      // An INSERT takes no hint, so a subquery that reads nothing carries it.
      const insert = `INSERT INTO ${this.name} (state, mark, id) SELECT ?, ?, ? FROM DUAL
        WHERE NOT EXISTS (SELECT 1 FROM ${this.name} AS keyed ${hint} WHERE FALSE)`
      try {
        return await changesRow(execute(insert, values))
      } catch (error) {
        if (errnoOf(error) !== DUPLICATE_ENTRY) throw error
        return changesRow(execute(`${update} IS NULL`, values))
      }
    })
  }

  remove(id: string, expected: string | null, signal: AbortSignal): Promise<boolean> {
    const sql = `DELETE FROM ${this.name} WHERE id = ? AND mark`
    return this.run(signal, (execute) =>
      changesRow(expected === null ? execute(`${sql} IS NULL`, [id]) : execute(`${sql} = ?`, [id, expected])),
    )
  }

  list(signal: AbortSignal, withStates: boolean): AsyncIterable<ListedSave> {
    return pagesOf(withStates, async (after, limit) => {
      const sql = `SELECT id, mark${withStates ? ', state' : ''} FROM ${this.name} WHERE id > ? ORDER BY id LIMIT ${limit}`
      const rows = await this.run(signal, (execute) =>
        execute<[Buffer, Buffer | null, Buffer][]>(sql, [after]),
      )
      return rows.map(([id, mark, state]) => ({
        id: id.toString(),
        mark: mark?.toString() ?? null,
        state: () => parseJsonBytes(state, id.toString()),
      }))
    })
  }

  async keyHintOf(execute: Execute): Promise<string> {
    this.keyHint ??= await this.checkOrCreate(execute)
    return this.keyHint
  }

  async packetBytesOf(execute: Execute): Promise<number> {
    this.packetBytes ??= Number((await execute<[[unknown]]>('SELECT @@max_allowed_packet'))[0][0])
    return this.packetBytes - PACKET_OVERHEAD_BYTES
  }

  run<Result>(
    signal: AbortSignal,
    work: (execute: Execute, keyHint: string) => Promise<Result>,
  ): Promise<Result> {
    const call = async (execute: Execute) => {
      try {
        return await work(execute, await this.keyHintOf(execute))
      } catch (error) {
        if ((error as { fatal?: boolean })?.fatal) this.packetBytes = undefined
        if (errnoOf(error) !== NO_SUCH_TABLE && errnoOf(error) !== NO_SUCH_KEY) throw error
        // The table may be recreated with another schema, so it has to be checked again.
        this.keyHint = undefined
        throw errnoOf(error) === NO_SUCH_KEY ? this.keylessError() : this.creation.missingError(error)
      }
    }
    return this.borrower.run(signal, (runCall) => runCall(call))
  }

  /** The table is created only once it is missed, so that a user without that privilege can use an existing one. */
  private async checkOrCreate(execute: Execute): Promise<string> {
    // Another call may create the table and use it while this one is learning that it was missing.
    const mayBeNew = this.creation.isAllowed
    try {
      return await this.check(execute)
    } catch (error) {
      if (errnoOf(error) !== NO_SUCH_TABLE || !mayBeNew) throw error
      const { id, mark, state } = COLUMN_TYPES
      if (this.creation.isAllowed)
        await execute(
          `CREATE TABLE IF NOT EXISTS ${this.name} (id ${id} PRIMARY KEY, state ${state} NOT NULL, mark ${mark}) ENGINE = InnoDB`,
        )
      return this.check(execute)
    }
  }

  /**
   * Returns the hint for the key. Other types could merge two ids or truncate a state, and without the key two first
   * saves would both be inserted. The database would report none of that.
   */
  private async check(execute: Execute): Promise<string> {
    const columns = await execute<unknown[][]>(`SHOW COLUMNS FROM ${this.name}`)
    this.creation.wasUsed = true
    const types = new Map(columns.map(([column, type]) => [String(column), String(type)]))
    for (const [column, type] of Object.entries(COLUMN_TYPES))
      if (types.get(column) !== type)
        throw new InvalidArgumentError(
          `table ${this.name} has no column ${column} of type ${type}; alter it, or give mariadbSaves the name of a new table`,
        )
    const parts = (await execute<unknown[][]>(`SHOW INDEX FROM ${this.name}`)).map(
      ([, nonUnique, key, , column]) => ({
        key: String(key),
        isUniqueId: Number(nonUnique) === 0 && String(column) === 'id',
      }),
    )
    const found = parts.find(({ key }) => parts.every((part) => part.key !== key || part.isUniqueId))
    if (!found) throw this.keylessError()
    return `FORCE INDEX (\`${found.key.replaceAll('`', '``')}\`)`
  }

  private keylessError(): InvalidArgumentError {
    return new InvalidArgumentError(
      `table ${this.name} has no primary key on id; wait for its restore to finish, or add that key`,
    )
  }
}

/** The server answers an oversized packet by dropping the connection, which would hide the cause. */
async function checkSize(execute: Execute, id: string, bytes: number): Promise<void> {
  if (bytes < LARGE_STATE_BYTES) return
  const [[limit]] = await execute<[[unknown]]>('SELECT @@max_allowed_packet')
  if (bytes + PACKET_OVERHEAD_BYTES > Number(limit))
    throw new InvalidArgumentError(
      `the save of ${id} has ${bytes} bytes; raise max_allowed_packet of the database, which is ${limit}`,
    )
}
