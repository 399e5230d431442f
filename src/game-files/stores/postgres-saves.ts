import { InvalidArgumentError, SaveCallbackError } from '../../base/model/errors.js'
import type { RawSave } from '../../items/saves/save-archive.js'
import type { StoredSave } from '../../items/saves/save-options.js'
import { warnIfUntested } from '../../platform/driver-versions.js'
import { UnconfirmedCommitError } from '../../platform/postgres-client.js'
import { createRealEnvironment } from '../../platform/real-environment.js'
import { parseJson } from '../save-format.js'
import type { Borrower } from './borrower.js'
import { Creation, type SaveStoresOptions, settingsOf } from './creation.js'
import { postgresCutsOf } from './cuts/postgres-cuts.js'
import { PostgresShelf } from './earlier/postgres-shelf.js'
import { PostgresRecords } from './identity/postgres-records.js'
import {
  AS_TEXT,
  borrowerOf,
  CREATED_BY_ANOTHER,
  DURABLY,
  isClient,
  type PostgresSavesPool,
  READ_ONLY_TRANSACTION,
} from './postgres-pool.js'
import { escapeText, isAscii, toAsciiJson, unescapeText } from './postgres-text.js'
import { type ListedSave, pagesOf, type ReadContext, type SerialisedSave } from './save-slot.js'
import { type ArchivingSaveStores, saveStores } from './save-stores.js'
import { type Swap, SwapBatches } from './swap-batches.js'
import { earlierTableOf, quoteTableName } from './table-name.js'

const UNDEFINED_TABLE = '42P01'
const NO_MATCHING_KEY = '42P10'
const SERIALIZATION_FAILURE = '40001'
const UNTRANSLATABLE_CHARACTER = '22P05'
/** The errors that one row can cause, and after which nothing is committed: bad data, a constraint, a rollback, a policy, a limit or a lock. */
const ROLLED_BACK = /^(0A|22|23|40001|40P01|42|54|55P03|P0)/
const MAX_ATTEMPTS = 10

interface Statement {
  readonly text: string
  /** The id and the marks, which are the first parameters. The database's encoding may lack their characters. */
  readonly names: readonly (string | null)[]
  /** The parameters that follow them. */
  readonly values?: readonly unknown[]
  readonly needsPrimary?: boolean
}

type Row = Readonly<Record<string, string | null>>

/**
 * Keeps saves in a table of PostgreSQL, and creates the table if it is missing at first. The pool stays the game's: end
 * it after the node has stopped. Each write is one statement, so a server that freezes holds no lock.
 * @throws InvalidArgumentError
 */
export function postgresSaves(
  pool: PostgresSavesPool,
  table: string,
  options: SaveStoresOptions = {},
): ArchivingSaveStores {
  if (typeof pool?.query !== 'function' || 'getConnection' in pool)
    throw new InvalidArgumentError('postgresSaves: the first argument must be a Pool of the package pg')
  warnIfUntested('pg')
  const name = quoteTableName('postgresSaves', table, '"')
  const { create, retention } = settingsOf('postgresSaves', options)
  if (retention && isClient(pool))
    throw new InvalidArgumentError(
      'postgresSaves: keepEarlier needs a Pool, because on a single Client a copy that waits or fails would hold up the saves',
    )
  const borrower = borrowerOf(pool)
  const saves = new SaveTable(borrower, name, new Creation(`table ${name}`, create))
  const batches = new SwapBatches(createRealEnvironment(), {
    one: ({ expected, id, save }, signal) => saves.swap(id, expected, save, signal),
    many: (swaps, signal) => saves.swapMany(swaps, signal),
  })
  const earlier = earlierTableOf('postgresSaves', table, retention !== undefined)
  return saveStores({
    slotOf: (id) => ({
      read: (context) => saves.read(id, context),
      readRaw: (signal) => saves.readRaw(id, signal),
      swap: (expected, save, signal) =>
        save.inBeat && expected !== null
          ? batches.swap({ id, expected, save }, signal)
          : saves.swap(id, expected, save, signal),
      remove: (expected, signal) => saves.remove(id, expected, signal),
    }),
    jointOf: (id) => ({ store: postgresCutsOf(borrower), address: { table: saves, id } }),
    records: new PostgresRecords(borrower, table),
    list: (signal, withStates) => saves.list(signal, withStates),
    shelf: earlier
      ? new PostgresShelf(borrower, quoteTableName('postgresSaves', earlier, '"'), create)
      : undefined,
    retention,
  })
}

class SaveTable {
  /** Whether the database has refused a character, and so is not in UTF-8. */
  private lacksCharacters = false
  /** Whether the columns are of the types that `swapMany` needs. It is undefined until the first call. */
  private hasTextColumns: boolean | undefined

  constructor(
    private readonly borrower: Borrower<PostgresSavesPool>,
    readonly name: string,
    private readonly creation: Creation,
  ) {}

  async read(id: string, context: ReadContext): Promise<StoredSave<unknown> | undefined> {
    const row = await this.select(id, context)
    return row && { state: parseJson(row.json, `${id} in table ${this.name}`), mark: row.mark }
  }

  async readRaw(id: string, signal: AbortSignal): Promise<RawSave | undefined> {
    const row = await this.select(id, { signal, needsPrimary: false })
    return row && { bytes: Buffer.from(row.json ?? ''), mark: row.mark }
  }

  /** The join yields a row for a missing save too, so that one statement also shows whether its absence can be believed. */
  private async select(id: string, { needsPrimary, signal }: ReadContext) {
    const text = `SELECT id::text, state::text, mark, current_setting('transaction_read_only') AS read_only,
      CASE WHEN id IS NULL THEN (SELECT 'yes'::text FROM pg_class WHERE oid = '${this.name}'::regclass AND relkind = 'r'
        AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = pg_class.oid AND indisunique)) END AS lacks_key
      FROM (SELECT) AS always LEFT JOIN ${this.name} ON id = $1`
    const [row] = await this.run({ text, names: [id], needsPrimary }, signal)
    if (row?.lacks_key) throw this.keylessError()
    if (!row?.id) return undefined
    return { json: row.state!, mark: unescapeText(row.mark ?? null) }
  }

  async swap(
    id: string,
    expected: string | null,
    { json, mark }: SerialisedSave,
    signal: AbortSignal,
  ): Promise<boolean> {
    const insert = `INSERT INTO ${this.name} AS stored (id, mark, state) VALUES ($1, $2, $3)
      ON CONFLICT (id) DO UPDATE SET state = excluded.state, mark = excluded.mark WHERE stored.mark IS NULL ${DURABLY}`
    const update = `UPDATE ${this.name} SET mark = $2, state = $4 WHERE id = $1 AND mark = $3 ${DURABLY}`
    const statement =
      expected === null ? { text: insert, names: [id, mark] } : { text: update, names: [id, mark, expected] }
    return (await this.run({ ...statement, values: [toAsciiJson(json)] }, signal)).length === 1
  }

  /**
   * It skips locked rows, so that it neither waits for one nor deadlocks with the statement of another server. It also skips
   * all rows of a view, or of a table with triggers or a further unique index, where the update of one row could wait too.
   */
  async swapMany(swaps: readonly Swap[], signal: AbortSignal): Promise<ReadonlySet<string>> {
    const { name } = this
    const firsts = swaps.map((_, index) => 4 * index + 1)
    const text = `UPDATE ${name} AS stored SET mark = due.mark, state = due.state
      FROM (VALUES ${firsts.map((at) => `($${at}, $${at + 1}, $${at + 2}, $${at + 3})`)}) AS due (id, mark, expected, state)
      WHERE stored.id = due.id AND stored.mark = due.expected
      AND stored.id = ANY (ARRAY(SELECT id FROM ${name} WHERE id IN (${firsts.map((at) => `$${at}`)}) FOR NO KEY UPDATE SKIP LOCKED))
      AND (SELECT relkind = 'r' AND NOT relhastriggers FROM pg_class WHERE oid = '${name}'::regclass)
      AND (SELECT count(*) = 1 FROM pg_index WHERE indrelid = '${name}'::regclass AND (indisunique OR indisexclusion))
      ${DURABLY}, due.id`
    const values = swaps.flatMap(({ expected, id, save }) => [
      id,
      save.mark,
      expected,
      toAsciiJson(save.json),
    ])
    try {
      this.hasTextColumns ??= await this.areColumnsText(signal)
      if (!this.hasTextColumns || this.lacksCharacters) return new Set()
      const rows = await this.borrower.run(signal, (client) =>
        this.query(client, { text, names: [], values }),
      )
      return new Set(rows.map(({ id }) => id!))
    } catch (error) {
      if (error instanceof UnconfirmedCommitError) throw new SaveCallbackError(error.message)
      // The swap that has caused the error meets it again by itself.
      if (ROLLED_BACK.test(String((error as { code?: string })?.code))) return new Set()
      throw error
    }
  }

  /** A table that the game has made may keep its ids as `uuid`, or its states as `jsonb`. */
  private async areColumnsText(signal: AbortSignal): Promise<boolean> {
    const text = `SELECT attname FROM pg_attribute WHERE attrelid = '${this.name}'::regclass
      AND attname IN ('id', 'mark', 'state') AND atttypid = 'text'::regtype`
    return (await this.run({ text, names: [] }, signal)).length === 3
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
  private run(statement: Statement, signal: AbortSignal): Promise<Row[]> {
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

  /** Only the database knows which characters it has, and a text that it can hold must stay as it is already stored. */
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
  private keylessError(): SaveCallbackError {
    return new SaveCallbackError(
      `table ${this.name} has no primary key on id; wait for its restore to finish, or add that key`,
    )
  }
}
