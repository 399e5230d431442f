import { SaveCallbackError } from '../base/model/errors.js'
import { UnconfirmedCommitError } from '../platform/postgres-client.js'
import type { RawSave } from '../saves/writing/save-archive.js'
import type { Borrower } from './borrower.js'
import type { Creation } from './creation.js'
import {
  AS_TEXT,
  CREATED_BY_ANOTHER,
  DURABLY,
  type PostgresSavesPool,
  READ_ONLY_TRANSACTION,
} from './postgres-pool.js'
import { escapeText, isAscii, toAsciiJson, unescapeText } from './postgres-text.js'
import type { Swap } from './queue/statement.js'
import { parseJson } from './save-format.js'
import { type ListedSave, pagesOf, type ReadContext } from './save-slot.js'

const UNDEFINED_TABLE = '42P01'
const NO_MATCHING_KEY = '42P10'
const SERIALIZATION_FAILURE = '40001'
const UNTRANSLATABLE_CHARACTER = '22P05'
const MAX_ATTEMPTS = 10

interface Statement {
  readonly text: string
  /** The id and the marks, which are the first parameters. The database's encoding may lack their characters. */
  readonly names: readonly (string | null)[]
  /** The parameters that follow them. */
  readonly values?: readonly unknown[]
  readonly needsPrimary?: boolean
}

export type Row = Readonly<Record<string, string | null>>

/** Runs statements on one table of saves, each on a connection of its own. */
export class PostgresSaveTable {
  /** Whether the database has refused a character, and so is not in UTF-8. */
  private lacksCharacters = false

  constructor(
    private readonly borrower: Borrower<PostgresSavesPool>,
    readonly name: string,
    private readonly creation: Creation,
  ) {}

  async readRaw(id: string, signal: AbortSignal): Promise<RawSave | undefined> {
    const row = this.saveIn(await this.select(id, { signal, needsPrimary: false }))
    return row && { bytes: Buffer.from(row.json ?? ''), mark: row.mark }
  }

  /**
   * The columns of a read. They also show whether the database is read-only or the table lacks its key, in which case a
   * missing save proves nothing.
   */
  get columnsOfRead(): string {
    return `id::text, state::text, mark, current_setting('transaction_read_only') AS read_only,
      CASE WHEN id IS NULL THEN (SELECT 'yes'::text FROM pg_class WHERE oid = '${this.name}'::regclass AND relkind = 'r'
        AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = pg_class.oid AND indisunique)) END AS lacks_key`
  }

  async select(id: string, { needsPrimary, signal }: ReadContext): Promise<Row> {
    const text = `SELECT ${this.columnsOfRead} FROM (SELECT) AS always LEFT JOIN ${this.name} ON id = $1`
    return (await this.run({ text, names: [id], needsPrimary }, signal))[0]!
  }

  /** Interprets `columnsOfRead`. */
  saveIn(row: Row): { json: string; mark: string | null } | undefined {
    if (row.lacks_key) throw this.keylessError()
    return row.id ? { json: row.state!, mark: unescapeText(row.mark ?? null) } : undefined
  }

  async presentAmong(ids: readonly string[], signal: AbortSignal): Promise<string[]> {
    const text = `SELECT id::text FROM ${this.name} WHERE id IN (${ids.map((_, at) => `$${at + 1}`)})`
    return (await this.run({ text, names: ids }, signal)).map(({ id }) => unescapeText(id!))
  }

  /** @param condition what an update evaluates before it locks its row */
  async swap({ expected, id, json, mark }: Swap, signal: AbortSignal, condition = 'true'): Promise<boolean> {
    const insert = `INSERT INTO ${this.name} AS stored (id, mark, state) VALUES ($1, $2, $3)
      ON CONFLICT (id) DO UPDATE SET state = excluded.state, mark = excluded.mark WHERE stored.mark IS NULL ${DURABLY}`
    const update = `UPDATE ${this.name} SET mark = $2, state = $4 WHERE id = $1 AND mark = $3 AND ${condition} ${DURABLY}`
    const statement =
      expected === null ? { text: insert, names: [id, mark] } : { text: update, names: [id, mark, expected] }
    return (await this.run({ ...statement, values: [toAsciiJson(json)] }, signal)).length === 1
  }

  async remove(id: string, expected: string | null, signal: AbortSignal): Promise<boolean> {
    const text = `DELETE FROM ${this.name} WHERE id = $1 AND mark IS NOT DISTINCT FROM $2 ${DURABLY}`
    return (await this.run({ text, names: [id, expected] }, signal)).length === 1
  }

  async *list(signal: AbortSignal, withStates: boolean): AsyncIterable<ListedSave> {
    const pages = pagesOf(withStates, async (after, limit) => {
      const text = `SELECT id::text, mark${withStates ? ', state::text' : ''} FROM ${this.name} WHERE id::text > $1 ORDER BY 1 LIMIT ${limit}`
      return (await this.run({ text, names: [], values: [after] }, signal)) as (Row & { id: string })[]
    })
    for await (const { id, mark = null, state } of pages)
      yield { id: unescapeText(id), mark: unescapeText(mark), state: () => parseJson(state!, id) }
  }

  /** The table is created only once it is missed, so that a role without that privilege can use an existing one. */
  run(statement: Statement, signal: AbortSignal): Promise<Row[]> {
    return this.borrower.run(signal, async (client) => {
      for (let attempt = 1; ; attempt++) {
        // Another call may create the table and use it while this one is learning that it was missing.
        const mayBeNew = this.creation.isAllowed
        try {
          return await this.query(client, statement)
        } catch (error) {
          if (error instanceof UnconfirmedCommitError) throw new SaveCallbackError(error.message)
          const { code } = error as { code?: string }
          if (code === NO_MATCHING_KEY) throw this.keylessError()
          if (code === UNDEFINED_TABLE && !mayBeNew) throw this.creation.missingError(error)
          if (attempt === MAX_ATTEMPTS || signal.aborted) throw error
          if (code === UNDEFINED_TABLE) await this.createIfAllowed(client)
          else if (code === UNTRANSLATABLE_CHARACTER) this.lacksCharacters = true
          else if (code !== SERIALIZATION_FAILURE) throw error
        }
      }
    })
  }

  private async query(client: PostgresSavesPool, statement: Statement): Promise<Row[]> {
    const { names, needsPrimary, text, values = [] } = statement
    const storable: (string | null)[] = []
    for (const name of names) storable.push(name && (await this.storable(client, name)))
    const query = { text, values: [...storable, ...values], types: AS_TEXT }
    const rows = (await client.query(query)).rows as Row[]
    this.creation.wasUsed = true
    if (needsPrimary && rows[0]?.read_only === 'on') {
      const message =
        'the database is read-only, so its saves may be outdated; the pool must lead to the primary'
      throw Object.assign(new Error(message), { code: READ_ONLY_TRANSACTION })
    }
    return rows
  }

  /** Escapes a text only if the database's encoding cannot store it, since existing rows have all other texts unescaped. */
  async storable(client: PostgresSavesPool, text: string): Promise<string> {
    if (!this.lacksCharacters || isAscii(text)) return text
    try {
      await client.query({ text: 'SELECT $1::text', values: [text] })
      return text
    } catch (error) {
      if ((error as { code?: string }).code !== UNTRANSLATABLE_CHARACTER) throw error
      return escapeText(text)
    }
  }

  private async createIfAllowed(client: PostgresSavesPool): Promise<void> {
    if (!this.creation.isAllowed) return
    const text = `CREATE TABLE IF NOT EXISTS ${this.name} (id text COLLATE "C" PRIMARY KEY, state text NOT NULL, mark text)`
    await client.query({ text, values: [] }).catch((error: { code?: string }) => {
      if (!CREATED_BY_ANOTHER.has(error.code)) throw error
    })
  }

  /** A restore adds the key last, after the rows. */
  keylessError(): SaveCallbackError {
    return new SaveCallbackError(
      `table ${this.name} has no primary key on id; wait for its restore to finish, or add that key`,
    )
  }
}
