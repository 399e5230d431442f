import { SaveCallbackError } from '../../../base/model/errors.js'
import type { JointStore, JointSwap } from '../../../items/saves/groups/joint-store.js'
import { UnconfirmedCommitError } from '../../../platform/postgres-client.js'
import type { Borrower } from '../borrower.js'
import { AS_TEXT, DURABLY, type PostgresSavesPool } from '../postgres-pool.js'
import { toAsciiJson } from '../postgres-text.js'
import { byTable, type RowAddress } from './rows.js'

/** A failure to serialise and a deadlock, after which the statement has had no effect. */
const LOST_RACE: ReadonlySet<unknown> = new Set(['40001', '40P01'])
const MAX_ATTEMPTS = 10

export interface PostgresTable {
  readonly name: string
  /** The form in which the table has an id or a mark. */
  storable(client: PostgresSavesPool, text: string): Promise<string>
}

type Address = RowAddress<PostgresTable>

const STORES = new WeakMap<Borrower<PostgresSavesPool>, JointStore<Address>>()

/** The tables of one pool commit together. A cut is one statement, so a server that freezes holds no lock. */
export function postgresCutsOf(borrower: Borrower<PostgresSavesPool>): JointStore<Address> {
  const store = STORES.get(borrower) ?? {
    name: 'a pool of PostgreSQL',
    swapAll: (swaps, signal) => borrower.run(signal, (client) => swapAll(client, swaps)),
  }
  STORES.set(borrower, store)
  return store
}

async function swapAll(client: PostgresSavesPool, swaps: readonly JointSwap<Address>[]): Promise<boolean> {
  const tables = byTable(swaps)
  const values: string[][] = []
  for (const { rows } of tables) {
    const [ids, expected, marks]: [string[], string[], string[]] = [[], [], []]
    for (const row of rows) {
      const { id, table } = row.address
      ids.push(await table.storable(client, id))
      expected.push(await table.storable(client, row.expected))
      marks.push(await table.storable(client, row.mark))
    }
    values.push(
      ids,
      expected,
      marks,
      rows.map(({ json }) => toAsciiJson(json)),
    )
  }
  const text = statementOf(
    tables.map(({ table }) => table.name),
    swaps.length,
  )
  const query = { text, values, types: AS_TEXT }
  for (let attempt = 1; ; attempt++) {
    try {
      const [row] = (await client.query(query)).rows as [{ written: string }]
      return Number(row.written) === swaps.length
    } catch (error) {
      if (error instanceof UnconfirmedCommitError) throw new SaveCallbackError(error.message)
      if (attempt === MAX_ATTEMPTS || !LOST_RACE.has((error as { code?: string })?.code)) throw error
    }
  }
}

/**
 * Locks and counts the matching rows, and updates them only if none is missing. Without the locks, a login could replace a row
 * between the count and the update. A trigger or a policy may still skip a row, and a cast that fails then rolls all back.
 */
function statementOf(tables: readonly string[], rows: number): string {
  const countOf = (step: string) =>
    tables.map((_, index) => `(SELECT count(*) FROM ${step}${index})`).join(' + ')
  const locks = tables.map((table, index) => {
    // The empty array gives a parameter the type of its column, which in a game's own table may be `uuid` or `jsonb`.
    const columns = ['id', 'mark', 'mark', 'state'].map(
      (column, offset) =>
        `COALESCE($${4 * index + offset + 1}, ARRAY(SELECT ${column} FROM ${table} LIMIT 0))`,
    )
    return `silo_due${index} (id, expected, mark, state) AS (SELECT * FROM unnest(${columns})),
      silo_locked${index} AS (SELECT FROM ${table} AS stored JOIN silo_due${index} AS due ON due.id = stored.id
        WHERE stored.mark IN (due.expected, due.mark) ORDER BY stored.id FOR NO KEY UPDATE OF stored)`
  })
  const updates = tables.map(
    (
      table,
      index,
    ) => `silo_written${index} AS (UPDATE ${table} AS stored SET mark = due.mark, state = due.state
      FROM silo_due${index} AS due WHERE due.id = stored.id AND (SELECT matches FROM silo_whole) ${DURABLY})`,
  )
  return `WITH ${locks}, silo_whole AS (SELECT ${countOf('silo_locked')} = ${rows} AS matches), ${updates}
    SELECT (CASE WHEN count IN (0, ${rows}) THEN count::text ELSE 'a trigger or a policy has skipped a save' END)::int::text AS written
    FROM (SELECT ${countOf('silo_written')} AS count) AS total`
}
