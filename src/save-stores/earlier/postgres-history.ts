import { grouped } from '../../base/util/grouped.js'
import type { Borrower } from '../borrower.js'
import { AS_TEXT, CREATED_BY_ANOTHER, type PostgresSavesPool } from '../postgres-pool.js'
import { escapeText, isAscii, toAsciiJson, unescapeText } from '../postgres-text.js'
import {
  type CopyKey,
  type CopyOfSave,
  EXPIRED_AT_ONCE,
  type ListedCopy,
  type SaveHistory,
  ShelfDeniedError,
  type Timeline,
} from './save-history.js'

type Query = (text: string, ...values: unknown[]) => Promise<Readonly<Record<string, string | null>>[]>

const INSUFFICIENT_PRIVILEGE = '42501'
const HAS_TIME_INDEX = `SELECT 1 FROM pg_index JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[0]
  WHERE indrelid = to_regclass($1) AND attname = 'time_ms' AND indisvalid`
const LACKS_PRIVILEGES = `SELECT 1 WHERE NOT (has_table_privilege(to_regclass($1), 'SELECT') AND has_table_privilege(to_regclass($1), 'DELETE'))`

const codeOf = (error: unknown) => (error as { code?: string })?.code

/** Escapes an id to ASCII, which every encoding of a database can store. */
const keyOf = (id: string) => (isAscii(id) ? id : escapeText(id))

/** Keeps the copies in a table beside that of the saves. */
export class PostgresHistory implements SaveHistory {
  readonly supportsBatches = true
  private hasTable = false

  constructor(
    private readonly borrower: Borrower<PostgresSavesPool>,
    private readonly name: string,
    private readonly mayCreate: boolean,
  ) {}

  add(copies: readonly CopyOfSave[], signal: AbortSignal): Promise<void> {
    const rows = copies.map((_, at) => `(${[1, 2, 3, 4].map((column) => `$${4 * at + column}`)})`)
    const values = copies.flatMap(({ id, json, saveId, timeMs }) => [
      keyOf(saveId),
      id,
      String(timeMs),
      toAsciiJson(json),
    ])
    return this.run(signal, async (query) => {
      if (this.mayCreate && !(await this.exists(query))) await this.create(query)
      await query(
        `INSERT INTO ${this.name} (id, copy, time_ms, save) VALUES ${rows} ON CONFLICT DO NOTHING`,
        ...values,
      )
    })
  }

  async list(ids: readonly string[], signal: AbortSignal): Promise<Map<string, ListedCopy[]>> {
    const select = `SELECT id, copy, time_ms::text FROM ${this.name} WHERE id = ANY ($1)`
    const rows = await this.ifExists(signal, select, ids.map(keyOf))
    const copies = rows.map((row) => ({
      saveId: unescapeText(row.id!),
      id: row.copy!,
      timeMs: Number(row.time_ms),
    }))
    return grouped(copies, ({ saveId }) => saveId)
  }

  async remove(copies: readonly CopyKey[], signal: AbortSignal): Promise<void> {
    const sql = `DELETE FROM ${this.name} WHERE (id, copy) IN (SELECT * FROM unnest($1::text[], $2::text[]))`
    const [saveIds, ids] = [copies.map(({ saveId }) => keyOf(saveId)), copies.map(({ id }) => id)]
    await this.run(signal, (query) => query(sql, saveIds, ids))
  }

  clear(id: string, signal: AbortSignal): Promise<void> {
    return this.run(signal, async (query) => {
      if (!(await this.exists(query))) return
      // The deletion of a save may go on without its copies, which a denied statement would prevent inside a transaction.
      if ((await query(LACKS_PRIVILEGES, this.name)).length > 0) throw this.deniedError()
      await query(`DELETE FROM ${this.name} WHERE id = $1`, keyOf(id))
    })
  }

  async timeline(signal: AbortSignal): Promise<Timeline> {
    await this.run(signal, (query) => this.indexTimes(query))
    const sql = `SELECT max(time_ms)::text AS latest FROM ${this.name} WHERE time_ms <= $1`
    return async (untilMs) => {
      const [row] = await this.ifExists(signal, sql, String(untilMs))
      return row?.latest ? Number(row.latest) : undefined
    }
  }

  async expire(beforeMs: number, signal: AbortSignal): Promise<void> {
    // Without the index, an order would make every batch read the whole table.
    const order = (await this.run(signal, (query) => this.indexTimes(query))) ? 'ORDER BY time_ms' : ''
    const batch = `SELECT ctid FROM ${this.name} WHERE time_ms < $1 ${order} LIMIT ${EXPIRED_AT_ONCE}`
    // Partitions of a table share their ctids, so the time is checked again, in a form for which no index is chosen.
    const sql = `DELETE FROM ${this.name} WHERE ctid = ANY (ARRAY(${batch})) AND time_ms + 0 < $1 RETURNING 1`
    for (;;) if ((await this.ifExists(signal, sql, String(beforeMs))).length < EXPIRED_AT_ONCE) return
  }

  async read(id: string, copy: ListedCopy, signal: AbortSignal): Promise<string | undefined> {
    const select = `SELECT save FROM ${this.name} WHERE id = $1 AND copy = $2`
    const [row] = await this.run(signal, (query) => query(select, keyOf(id), copy.id))
    return row?.save ?? undefined
  }

  private ifExists(signal: AbortSignal, text: string, value: unknown): ReturnType<Query> {
    return this.run(signal, async (query) => ((await this.exists(query)) ? query(text, value) : []))
  }

  /** A statement on a missing table would abort a transaction that the game has open on a single client. */
  private async exists(query: Query): Promise<boolean> {
    this.hasTable ||= Boolean((await query('SELECT to_regclass($1)::text AS name', this.name))[0]?.name)
    return this.hasTable
  }

  private async create(query: Query): Promise<void> {
    const columns = 'id text COLLATE "C", copy text, time_ms bigint NOT NULL, save text NOT NULL'
    await query(`CREATE TABLE IF NOT EXISTS ${this.name} (${columns}, PRIMARY KEY (id, copy))`).catch(
      (error: { code?: string }) => {
        if (!CREATED_BY_ANOTHER.has(error.code)) throw error
      },
    )
  }

  /** Adds the index by which copies expire, also to a table of version 0.6.0. Returns whether the table has it. */
  private async indexTimes(query: Query): Promise<boolean> {
    if ((await query(HAS_TIME_INDEX, this.name)).length > 0) return true
    if (!this.mayCreate) return false
    // An index belongs to the schema of its table, and its name must be no longer than the table's can be.
    const index = this.name.replace(/^.*\./, '').replace(/earlier"$/, 'expiry"')
    try {
      await query(`CREATE INDEX IF NOT EXISTS ${index} ON ${this.name} (time_ms)`)
    } catch (error) {
      if (codeOf(error) === INSUFFICIENT_PRIVILEGE) return false
      if (!CREATED_BY_ANOTHER.has(codeOf(error))) throw error
    }
    return true
  }

  private deniedError(cause?: unknown): ShelfDeniedError {
    return new ShelfDeniedError(
      `the role of the database is denied the earlier saves; create the table ${this.name} if it is missing, and grant SELECT, INSERT and DELETE on it`,
      { cause },
    )
  }

  private async run<Result>(signal: AbortSignal, work: (query: Query) => Promise<Result>): Promise<Result> {
    try {
      return await this.borrower.run(signal, (client) =>
        work(async (text, ...values) => {
          const statement = { text, values, types: AS_TEXT }
          return (await client.query(statement)).rows as Awaited<ReturnType<Query>>
        }),
      )
    } catch (error) {
      // The table may have been dropped.
      this.hasTable = false
      throw codeOf(error) === INSUFFICIENT_PRIVILEGE ? this.deniedError(error) : error
    }
  }
}
