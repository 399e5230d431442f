import { InvalidArgumentError } from '../../base/model/errors.js'
import { parseJson } from '../save-format.js'
import { type SaveStores, saveStores } from './save-stores.js'
import { quoteTableName } from './table-name.js'

const UNDEFINED_TABLE = '42P01'
const SERIALIZATION_FAILURE = '40001'
/** How `CREATE TABLE IF NOT EXISTS` fails when another server commits the same table meanwhile. */
const CREATED_BY_ANOTHER: ReadonlySet<unknown> = new Set(['23505', '42P07', '42710'])
const MAX_ATTEMPTS = 10

/** Bypasses the type parsers that the game has installed. */
const AS_TEXT = { getTypeParser: () => String }
/** Makes this one commit durable on a connection that commits asynchronously, and keeps any stronger setting. */
const DURABLY = `RETURNING CASE current_setting('synchronous_commit')
  WHEN 'off' THEN set_config('synchronous_commit', 'on', true) END`

/** What `postgresSaves` needs of a `Pool` of the package `pg`. */
export interface PostgresSavesPool {
  /** Runs one statement in a transaction of its own. */
  query(statement: { text: string; values: unknown[] }): Promise<{ rows: unknown[] }>
}

/**
 * Keeps saves in a table of PostgreSQL, and creates the table if it is missing. The pool stays the game's: end it after
 * the node has stopped. Each write is one statement, so a server that freezes holds no lock.
 * @throws InvalidArgumentError
 */
export function postgresSaves(pool: PostgresSavesPool, table: string): SaveStores {
  if (typeof pool?.query !== 'function' || 'getConnection' in pool)
    throw new InvalidArgumentError('postgresSaves: the first argument must be a Pool of the package pg')
  const name = quoteTableName('postgresSaves', table, '"')
  const create = `CREATE TABLE IF NOT EXISTS ${name} (id text COLLATE "C" PRIMARY KEY, state text NOT NULL, mark text)`
  const select = `SELECT state::text, mark FROM ${name} WHERE id = $1`
  const update = `UPDATE ${name} SET state = $2, mark = $3 WHERE id = $1 AND mark = $4 ${DURABLY}`
  const insert = `INSERT INTO ${name} AS stored (id, state, mark) VALUES ($1, $2, $3)
    ON CONFLICT (id) DO UPDATE SET state = excluded.state, mark = excluded.mark WHERE stored.mark IS NULL ${DURABLY}`

  /** The table is created only once it is missed, so that a role without that privilege can use an existing one. */
  async function run(text: string, values: unknown[]): Promise<unknown[]> {
    for (let attempt = 1; ; attempt++) {
      try {
        const statement = { text, values, types: AS_TEXT }
        return (await pool.query(statement)).rows
      } catch (error) {
        const { code } = error as { code?: string }
        if (attempt === MAX_ATTEMPTS) throw error
        if (code === UNDEFINED_TABLE) await createTable()
        else if (code !== SERIALIZATION_FAILURE) throw error
      }
    }
  }

  async function createTable(): Promise<void> {
    await pool.query({ text: create, values: [] }).catch((error: { code?: string }) => {
      if (!CREATED_BY_ANOTHER.has(error.code)) throw error
    })
  }

  return saveStores((id) => ({
    async read() {
      const [row] = (await run(select, [id])) as { state: string; mark: string | null }[]
      return row && { state: parseJson(row.state, `${id} in table ${table}`), mark: row.mark }
    },
    async swap(expected, { json, mark }) {
      const values = [id, toAscii(json), mark]
      const rows = await (expected === null ? run(insert, values) : run(update, [...values, expected]))
      return rows.length === 1
    },
  }))
}

/** In a database whose encoding is not UTF-8, one emoji in an item's name would otherwise fail every save. */
function toAscii(json: string): string {
  return json.replace(/[\u0080-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
}
