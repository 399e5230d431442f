import type { Borrower } from '../borrower.js'
import { AS_TEXT, CREATED_BY_ANOTHER, type PostgresSavesPool } from '../postgres-pool.js'
import { escapeText, isAscii, toAsciiJson } from '../postgres-text.js'
import type { Copy, Shelf } from './shelf.js'

type Query = (text: string, ...values: unknown[]) => Promise<Readonly<Record<string, string | null>>[]>

/** Every encoding of a database has ASCII. */
const keyOf = (id: string) => (isAscii(id) ? id : escapeText(id))

/** Keeps the copies in a table beside that of the saves. */
export class PostgresShelf implements Shelf {
  private hasTable = false

  constructor(
    private readonly borrower: Borrower<PostgresSavesPool>,
    private readonly name: string,
    private readonly mayCreate: boolean,
  ) {}

  add(id: string, copy: Copy, signal: AbortSignal): Promise<void> {
    return this.run(signal, async (query) => {
      if (this.mayCreate && !(await this.exists(query))) await this.create(query)
      const insert = `INSERT INTO ${this.name} (id, copy, time_ms, save) VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING`
      await query(insert, keyOf(id), copy.id, String(copy.timeMs), toAsciiJson(copy.json))
    })
  }

  async trim(id: string, most: number, signal: AbortSignal): Promise<void> {
    const surplus = `SELECT copy FROM ${this.name} WHERE id = $1 ORDER BY time_ms DESC OFFSET ${most}`
    await this.ifExists(signal, `DELETE FROM ${this.name} WHERE id = $1 AND copy IN (${surplus})`, keyOf(id))
  }

  async expire(beforeMs: number, signal: AbortSignal): Promise<void> {
    await this.ifExists(signal, `DELETE FROM ${this.name} WHERE time_ms < $1`, String(beforeMs))
  }

  async read(id: string, signal: AbortSignal): Promise<Copy[]> {
    const select = `SELECT copy, time_ms::text, save FROM ${this.name} WHERE id = $1`
    const rows = await this.ifExists(signal, select, keyOf(id))
    return rows.map((row) => ({ id: row.copy!, timeMs: Number(row.time_ms), json: row.save! }))
  }

  private ifExists(signal: AbortSignal, text: string, value: string): ReturnType<Query> {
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
      throw error
    }
  }
}
