import { grouped } from '../../base/util/grouped.js'
import type { Borrower } from '../borrower.js'
import type { Execute, RunCall } from '../mariadb-pool.js'
import { padded } from '../mariadb-statements.js'
import {
  type CopyKey,
  type CopyOfSave,
  EXPIRED_AT_ONCE,
  type ListedCopy,
  type SaveHistory,
  ShelfDeniedError,
  type Timeline,
} from './save-history.js'

const NO_SUCH_TABLE = 1146
/** A user whose grants name single tables gets this for any other table, whether or not it exists. */
const TABLE_DENIED = 1142
const COLUMNS = 'id varbinary(765), copy varbinary(12), time_ms bigint NOT NULL, save longblob NOT NULL'
/** A shorter list of copies is padded to this length, so that one statement serves for all. */
const REMOVED_AT_ONCE = 50

const errnoOf = (error: unknown) => (error as { errno?: number })?.errno

/**
 * Keeps the copies in a table beside that of the saves. No value may stand in the text of a statement, because each text stays
 * prepared on its connection, and the database limits their number for all clients together.
 */
export class MariadbHistory implements SaveHistory {
  readonly supportsBatches = true

  constructor(
    private readonly borrower: Borrower<RunCall>,
    private readonly name: string,
    private readonly mayCreate: boolean,
  ) {}

  add(copies: readonly CopyOfSave[], signal: AbortSignal): Promise<void> {
    // A filler has the key of an earlier row, and is skipped like any duplicate.
    const rows = padded(copies, { ...copies[0]!, json: '' })
    const values = rows.flatMap(({ id, json, saveId, timeMs }) => [saveId, id, String(timeMs), json])
    const sql = `INSERT INTO ${this.name} (id, copy, time_ms, save) VALUES ${rows.map(() => '(?, ?, CAST(? AS SIGNED), ?)')}
      ON DUPLICATE KEY UPDATE copy = copy`
    return this.run(signal, async (execute) => {
      const insert = () => execute(sql, values)
      await insert().catch(async (error: unknown) => {
        if (errnoOf(error) !== NO_SUCH_TABLE || !this.mayCreate) throw error
        await execute(
          `CREATE TABLE IF NOT EXISTS ${this.name} (${COLUMNS}, PRIMARY KEY (id, copy), KEY (time_ms)) ENGINE = InnoDB`,
        )
        await insert()
      })
    })
  }

  async list(ids: readonly string[], signal: AbortSignal): Promise<Map<string, (CopyKey & ListedCopy)[]>> {
    return grouped(await this.run(signal, (execute) => this.select(execute, ids)), ({ saveId }) => saveId)
  }

  remove(copies: readonly CopyKey[], signal: AbortSignal): Promise<void> {
    const places = Array.from({ length: REMOVED_AT_ONCE }, () => '(id = ? AND copy = ?)')
    // Only this form of DELETE takes a hint, without which a save that has most of the rows would lock those of all others.
    const sql = `DELETE ${this.name} FROM ${this.name} FORCE INDEX (PRIMARY) WHERE ${places.join(' OR ')}`
    return this.run(signal, async (execute) => {
      for (let from = 0; from < copies.length; from += REMOVED_AT_ONCE) {
        const keys = places.map((_, at) => copies[from + at] ?? copies[from]!)
        const values = keys.flatMap(({ id, saveId }) => [saveId, id])
        await execute(sql, values)
      }
    })
  }

  async clear(id: string, signal: AbortSignal): Promise<void> {
    const copies = (await this.list([id], signal)).get(id)
    if (copies) await this.remove(copies, signal)
  }

  async timeline(signal: AbortSignal): Promise<Timeline> {
    const sql = `SELECT CAST(MAX(time_ms) AS BINARY) FROM ${this.name} WHERE time_ms <= CAST(? AS SIGNED)`
    return async (untilMs) => {
      const [[latest]] = await this.run(signal, (execute) =>
        execute<[[Buffer | null]]>(sql, [String(untilMs)]),
      )
      return latest ? Number(`${latest}`) : undefined
    }
  }

  async expire(beforeMs: number, signal: AbortSignal): Promise<void> {
    // A plain DELETE with a limit scans and locks the whole table if many rows match. This one reaches each row by its key.
    const batch = `SELECT id, copy FROM ${this.name} WHERE time_ms < CAST(? AS SIGNED) ORDER BY time_ms LIMIT ${EXPIRED_AT_ONCE}`
    const sql = `DELETE ${this.name} FROM (${batch}) AS expired STRAIGHT_JOIN ${this.name} FORCE INDEX (PRIMARY)
      ON ${this.name}.id = expired.id AND ${this.name}.copy = expired.copy`
    const remove = (execute: Execute) => execute<{ affectedRows: number }>(sql, [String(beforeMs)])
    for (;;) if ((await this.run(signal, remove)).affectedRows < EXPIRED_AT_ONCE) return
  }

  async read(id: string, copy: ListedCopy, signal: AbortSignal): Promise<string | undefined> {
    const sql = `SELECT save FROM ${this.name} WHERE id = ? AND copy = ?`
    const [row] = await this.run(signal, (execute) => execute<Buffer[][]>(sql, [id, copy.id]))
    return row && `${row[0]}`
  }

  private async select(execute: Execute, ids: readonly string[]): Promise<(CopyKey & ListedCopy)[]> {
    const values = padded(ids, '')
    const sql = `SELECT id, copy, CAST(time_ms AS BINARY) FROM ${this.name} WHERE id IN (${values.map(() => '?')})`
    const rows = await execute<Buffer[][]>(sql, values).catch((error: unknown) => {
      if (errnoOf(error) === NO_SUCH_TABLE) return []
      throw error
    })
    return rows.map(([saveId, copy, time]) => ({
      saveId: `${saveId}`,
      id: `${copy}`,
      timeMs: Number(`${time}`),
    }))
  }

  private run<Result>(signal: AbortSignal, work: (execute: Execute) => Promise<Result>): Promise<Result> {
    return this.borrower
      .run(signal, (runCall) => runCall(work))
      .catch((error: unknown) => {
        if (errnoOf(error) !== TABLE_DENIED) throw error
        throw new ShelfDeniedError(
          `the user of the database is denied the earlier saves; create the table ${this.name} if it is missing, and grant SELECT, INSERT, UPDATE and DELETE on it`,
          { cause: error },
        )
      })
  }
}
