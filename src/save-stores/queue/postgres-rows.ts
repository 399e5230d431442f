import type { Borrower } from '../borrower.js'
import { ROW_OF_RECORD } from '../identity/place.js'
import type { PostgresRecords } from '../identity/postgres-records.js'
import { DURABLY, type PostgresSavesPool } from '../postgres-pool.js'
import type { PostgresSaveTable, Row } from '../postgres-table.js'
import { toAsciiJson } from '../postgres-text.js'
import type { ReadContext } from '../save-slot.js'
import { classifyBatchError, classifyRefusal, shortLockTimeoutSql } from './postgres-outcomes.js'
import {
  type BatchFailure,
  CLAIM_TRAITS,
  type Claim,
  eachAlone,
  type Outcome,
  type Statement,
  SWAP_TRAITS,
  type Swap,
} from './statement.js'

/** A table is missing or denied. */
const UNREADABLE: ReadonlySet<unknown> = new Set(['42P01', '42501'])

/** Reads and writes the rows of one table through the queue of its pool. */
export class PostgresRows {
  private readonly reads: Statement<string, Row>
  private readonly claims: Statement<Claim, string | undefined>
  private readonly firstSaves: Statement<Swap, boolean>
  private readonly swaps: Statement<Swap, boolean>
  /** Whether the table has the column types that the batched statements need. It is looked up at first, and after a rejection. */
  private hasStandardSchema: boolean | undefined

  constructor(
    private readonly borrower: Borrower<PostgresSavesPool>,
    private readonly table: PostgresSaveTable,
    private readonly records: PostgresRecords,
  ) {
    const tablesOf = () => [table.name]
    const ofSwaps = {
      ...SWAP_TRAITS,
      tablesOf,
      one: (swap: Swap, signal: AbortSignal) => table.swap(swap, signal),
    }
    this.reads = {
      tablesOf,
      rowsOf: (id) => [id],
      one: (id, signal) => table.select(id, { signal, needsPrimary: true }),
      many: this.ifStandardSchema((ids, signal) => this.readMany(ids, signal)),
    }
    const claimMany = this.ifStandardSchema((claims: readonly Claim[], signal) =>
      this.claimMany(claims, signal),
    )
    this.claims = {
      ...CLAIM_TRAITS,
      tablesOf,
      many: (claims, signal) => claimMany(claims, signal).catch(classifyRefusal),
    }
    this.firstSaves = {
      ...ofSwaps,
      many: this.ifStandardSchema((swaps, signal) => this.insertMany(swaps, signal)),
    }
    this.swaps = {
      ...ofSwaps,
      many: this.ifStandardSchema(
        (swaps, signal) => this.updateMany(swaps, signal),
        (swaps, signal) => this.updateSingly(swaps, signal),
      ),
    }
  }

  async select(id: string, context: ReadContext): Promise<Row> {
    if (!context.needsPrimary) return this.table.select(id, context)
    const row = await this.borrower.queue.run(this.reads, id, context.signal)
    if (row.identity)
      context.foundIdentity?.({ place: this.records.placeIn(row.database!), text: row.identity })
    return row
  }

  get canClaim(): boolean {
    return this.borrower.isPool && this.hasStandardSchema !== false
  }

  claim(claim: Claim, signal: AbortSignal): Promise<string | undefined> {
    return this.borrower.queue.run(this.claims, claim, signal)
  }

  swap(swap: Swap, signal: AbortSignal): Promise<boolean> {
    return this.borrower.queue.run(swap.expected === null ? this.firstSaves : this.swaps, swap, signal)
  }

  /**
   * Uses `many` only on a plain table of `text` columns. A game may have made a view, or keep its ids as `uuid` or its
   * states as `jsonb`.
   */
  private ifStandardSchema<Call, Result>(
    many: Statement<Call, Result>['many'],
    otherwise: Statement<Call, Result>['many'] = async (calls) => eachAlone(calls),
  ): Statement<Call, Result>['many'] {
    const text = `SELECT attname FROM pg_attribute JOIN pg_class ON pg_class.oid = attrelid
      WHERE attrelid = '${this.table.name}'::regclass AND relkind IN ('r', 'p')
      AND attname IN ('id', 'mark', 'state') AND atttypid = 'text'::regtype`
    return async (calls, signal) => {
      try {
        this.hasStandardSchema ??= (await this.table.run({ text, names: [] }, signal)).length === 3
        return await (this.hasStandardSchema ? many : otherwise)(calls, signal)
      } catch (error) {
        const failure = classifyBatchError(error)
        if (calls.length === 1 && failure.batchFailure === 'rejected') this.hasStandardSchema = undefined
        return failure
      }
    }
  }

  /** Reads several saves, and in the same statement the store's identity, which every login needs anew. */
  private async readMany(ids: readonly string[], signal: AbortSignal): Promise<Outcome<Row>[]> {
    const { records, table } = this
    const { knownTable } = records
    const identity = knownTable ? identityIn(knownTable) : 'NULL'
    const text = `SELECT ${table.columnsOfRead}, current_database()::text AS database, ${identity} AS identity
      FROM (VALUES ${ids.map((_, at) => `(${at}, $${at + 1})`)}) AS wanted (silo_at, silo_id)
      LEFT JOIN ${table.name} ON id = silo_id ORDER BY silo_at`
    try {
      const rows = await table.run({ text, names: ids, needsPrimary: true }, signal)
      // Without its key, a table may have an id twice.
      return rows.length === ids.length ? rows.map((result) => ({ result })) : eachAlone(ids)
    } catch (error) {
      const { cause, code } = error as { cause?: { code?: string }; code?: string }
      if (!knownTable || !(UNREADABLE.has(code) || UNREADABLE.has(cause?.code))) throw error
      records.knownTable = undefined
      return this.readMany(ids, signal)
    }
  }

  /** Swaps several marks, and returns the states under them. It skips locked rows. */
  private async claimMany(
    claims: readonly Claim[],
    signal: AbortSignal,
  ): Promise<Outcome<string | undefined>[]> {
    const { records, table } = this
    if (!records.knownTable) return eachAlone(claims)
    const names = claims.flatMap(({ expected, id, identity, mark }) => [id, expected, mark, identity])
    const due = claims.map((_, at) => `(${at}, ${[1, 2, 3, 4].map((column) => `$${4 * at + column}`)})`)
    const text = `WITH silo_due (at, id, expected, mark, identity) AS (VALUES ${due}),
      silo_claimed AS (UPDATE ${table.name} AS stored SET mark = due.mark FROM silo_due AS due
        WHERE ${this.matchesUnlocked()} AND due.identity = ${identityIn(records.knownTable)} ${DURABLY}, due.at,
          coalesce(stored.state::text, '') AS state)
      SELECT state FROM silo_due LEFT JOIN silo_claimed USING (at) ORDER BY at`
    const rows = await table.run({ text, names }, signal)
    // Without its key, a table may have an id twice.
    if (rows.length !== claims.length) throw table.keylessError()
    return rows.map(({ state }) => ({ result: state ?? undefined }))
  }

  /** The condition under which a row of `silo_due` replaces a stored one. */
  private matchesUnlocked(): string {
    const unlocked = `SELECT id FROM ${this.table.name} WHERE id = ANY (ARRAY(SELECT id FROM silo_due)) FOR NO KEY UPDATE SKIP LOCKED`
    return `stored.id = due.id AND stored.mark = due.expected AND stored.id = ANY (ARRAY(${unlocked}))
      AND ${shortLockTimeoutSql(this.borrower)}`
  }

  /** Inserts several first saves. An existing row may lack a mark and be replaceable, so its call is repeated alone. */
  private async insertMany(swaps: readonly Swap[], signal: AbortSignal): Promise<Outcome<boolean>[]> {
    const rows = await this.write(
      swaps,
      `silo_written AS (INSERT INTO ${this.table.name} (id, mark, state)
        SELECT id, mark, state FROM silo_due WHERE ${shortLockTimeoutSql(this.borrower)} ORDER BY id
        ON CONFLICT (id) DO NOTHING ${DURABLY}, id)`,
      signal,
    )
    return rows.map(({ written }) => (written === 'true' ? { result: true } : 'alone'))
  }

  /**
   * Swaps several saves. It skips locked rows, so that it neither waits for one nor deadlocks with the statement of
   * another server.
   */
  private async updateMany(swaps: readonly Swap[], signal: AbortSignal): Promise<Outcome<boolean>[]> {
    const rows = await this.write(
      swaps,
      `silo_written AS (UPDATE ${this.table.name} AS stored SET mark = due.mark, state = due.state FROM silo_due AS due
        WHERE ${this.matchesUnlocked()} ${DURABLY}, due.id)`,
      signal,
    )
    return rows.map(({ matched, written }) =>
      written !== 'true' && matched ? 'locked' : { result: written === 'true' },
    )
  }

  /** Has the queue divide the batch, and then makes the plain statement without its wait for a locked row. */
  private async updateSingly(
    swaps: readonly Swap[],
    signal: AbortSignal,
  ): Promise<Outcome<boolean>[] | BatchFailure<boolean>> {
    if (swaps.length > 1) return { batchFailure: 'alone' }
    return [{ result: await this.table.swap(swaps[0]!, signal, shortLockTimeoutSql(this.borrower)) }]
  }

  /** Tells for each swap whether `step` has written it, and whether its mark matched when the statement began. */
  private write(swaps: readonly Swap[], step: string, signal: AbortSignal): Promise<Row[]> {
    const names = swaps.flatMap(({ expected, id, mark }) => [id, expected, mark])
    const due = swaps.map(
      (_, at) => `(${at}, $${3 * at + 1}, $${3 * at + 2}, $${3 * at + 3}, $${names.length + at + 1})`,
    )
    const text = `WITH silo_due (at, id, expected, mark, state) AS (VALUES ${due}), ${step}
      SELECT (id IN (SELECT id FROM silo_written))::text AS written,
        (SELECT 'true'::text FROM ${this.table.name} AS stored WHERE stored.id = due.id AND stored.mark = due.expected LIMIT 1) AS matched
      FROM silo_due AS due ORDER BY at`
    return this.table.run({ text, names, values: swaps.map(({ json }) => toAsciiJson(json)) }, signal)
  }
}

function identityIn(recordsTable: string): string {
  return `(SELECT identity::text FROM ${recordsTable} WHERE id = ${ROW_OF_RECORD.identity})`
}
