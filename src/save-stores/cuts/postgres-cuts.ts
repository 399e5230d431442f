import { SaveCallbackError } from '../../base/model/errors.js'
import { UnconfirmedCommitError } from '../../platform/postgres-client.js'
import type { JointStore, JointSwap } from '../../saves/groups/joint-store.js'
import type { Borrower } from '../borrower.js'
import { AS_TEXT, DURABLY, type PostgresSavesPool } from '../postgres-pool.js'
import { toAsciiJson } from '../postgres-text.js'
import { classifyBatchError, shortLockTimeoutSql } from '../queue/postgres-outcomes.js'
import type { Statement } from '../queue/statement.js'
import { byTable, CUT_TRAITS, type RowAddress } from './rows.js'

/** A failure to serialise and a deadlock, after which the statement has had no effect. */
const LOST_RACE: ReadonlySet<unknown> = new Set(['40001', '40P01'])
const MAX_ATTEMPTS = 10

export interface PostgresTable {
  readonly name: string
  /** The form in which the table has an id or a mark. */
  storable(client: PostgresSavesPool, text: string): Promise<string>
}

type Address = RowAddress<PostgresTable>
type Cut = readonly JointSwap<Address>[]

/** The result row of one cut. Its booleans are texts, which look the same on a pool in binary mode. */
interface CutResult {
  readonly written: 'true' | 'false'
  /** Whether all saves of the cut had a matching mark (version) when the statement began. */
  readonly matched: 'true' | 'false'
}

/** The SQL that makes a statement wait for locked rows, or skip them. */
interface Locking {
  readonly condition: string
  readonly clause: string
}

const WAITING: Locking = { condition: 'true', clause: '' }

const STORES = new WeakMap<Borrower<PostgresSavesPool>, JointStore<Address>>()

/**
 * Returns the pool's writer of *cuts*, which replace several saves atomically. A cut is one statement, so a frozen
 * server holds no lock.
 */
export function postgresCutsOf(borrower: Borrower<PostgresSavesPool>): JointStore<Address> {
  const store = STORES.get(borrower) ?? jointStoreOf(borrower)
  STORES.set(borrower, store)
  return store
}

function jointStoreOf(borrower: Borrower<PostgresSavesPool>): JointStore<Address> {
  const skipping: Locking = { condition: shortLockTimeoutSql(borrower), clause: 'SKIP LOCKED' }
  const run = (cuts: readonly Cut[], locking: Locking, signal: AbortSignal) =>
    borrower.run(signal, (client) => swapEach(client, cuts, locking))
  const outcomeOf = ({ matched, written }: CutResult) =>
    written === 'false' && matched === 'true' ? 'locked' : { result: written === 'true' }
  const statement: Statement<Cut, boolean> = {
    ...CUT_TRAITS,
    one: async (cut, signal) => (await run([cut], WAITING, signal))[0]!.written === 'true',
    many: (cuts, signal) =>
      run(cuts, skipping, signal).then((results) => results.map(outcomeOf), classifyBatchError),
  }
  return {
    name: 'a pool of PostgreSQL',
    swapAll: (cut, signal) => borrower.queue.run(statement, cut, signal),
  }
}

async function swapEach(
  client: PostgresSavesPool,
  cuts: readonly Cut[],
  locking: Locking,
): Promise<CutResult[]> {
  const numbers = new Map(cuts.flatMap((cut, at) => cut.map((row) => [row, at + 1])))
  const tables = byTable(cuts.flat())
  const values: unknown[][] = [cuts.map((cut) => cut.length)]
  for (const { rows } of tables) {
    const [ids, expected, marks]: [string[], string[], string[]] = [[], [], []]
    for (const row of rows) {
      const { id, table } = row.address
      ids.push(await table.storable(client, id))
      expected.push(await table.storable(client, row.expected))
      marks.push(await table.storable(client, row.mark))
    }
    values.push(
      rows.map((row) => numbers.get(row)),
      ids,
      expected,
      marks,
      rows.map(({ json }) => toAsciiJson(json)),
    )
  }
  const names = tables.map(({ table }) => table.name)
  const query = { text: statementOf(names, locking), values, types: AS_TEXT }
  for (let attempt = 1; ; attempt++) {
    try {
      return (await client.query(query)).rows as CutResult[]
    } catch (error) {
      if (error instanceof UnconfirmedCommitError) throw new SaveCallbackError(error.message)
      if (attempt === MAX_ATTEMPTS || !LOST_RACE.has((error as { code?: string })?.code)) throw error
    }
  }
}

/**
 * Locks and counts the matching rows of each cut, and updates them only if none is missing. Without the locks, a login could replace
 * a row between the count and the update. A trigger or a policy may still skip a row, and a cast that fails then rolls all back.
 */
function statementOf(tables: readonly string[], { clause, condition }: Locking): string {
  const countOf = (step: string) =>
    tables.map((_, index) => `(SELECT count(*) FROM ${step}${index} WHERE cut = silo_cuts.cut)`).join(' + ')
  const locks = tables.map((table, index) => {
    const first = 5 * index + 2
    // The empty array gives a parameter the type of its column, which in a game's own table may be `uuid` or `jsonb`.
    const columns = ['id', 'mark', 'mark', 'state'].map(
      (column, offset) => `COALESCE($${first + 1 + offset}, ARRAY(SELECT ${column} FROM ${table} LIMIT 0))`,
    )
    const matching = `SELECT due.cut FROM ${table} AS stored JOIN silo_due${index} AS due ON due.id = stored.id
      WHERE stored.mark IN (due.expected, due.mark)`
    return `silo_due${index} (cut, id, expected, mark, state) AS (SELECT * FROM unnest($${first}::int[], ${columns})),
      silo_matched${index} AS (${matching}),
      silo_locked${index} AS (${matching} AND ${condition} ORDER BY stored.id FOR NO KEY UPDATE OF stored ${clause})`
  })
  const updates = tables.map((table, index) => {
    const update = `UPDATE ${table} AS stored SET mark = due.mark, state = due.state FROM silo_due${index} AS due
      WHERE due.id = stored.id AND due.cut = ANY (ARRAY(SELECT cut FROM silo_whole))`
    return `silo_written${index} AS (${update} ${DURABLY}, due.cut)`
  })
  return `WITH silo_cuts (size, cut) AS (SELECT * FROM unnest($1::int[]) WITH ORDINALITY), ${locks},
    silo_whole AS (SELECT cut FROM silo_cuts WHERE ${countOf('silo_locked')} = size), ${updates}
    SELECT (CASE ${countOf('silo_written')} WHEN 0 THEN 'false' WHEN size THEN 'true' ELSE 'a trigger or a policy has skipped a save' END)::boolean::text AS written,
      (${countOf('silo_matched')} = size)::text AS matched
    FROM silo_cuts ORDER BY cut`
}
