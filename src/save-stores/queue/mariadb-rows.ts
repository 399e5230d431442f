import { decodeText } from '../../base/util/decode-text.js'
import type { RawSave } from '../../saves/writing/save-archive.js'
import type { Borrower } from '../borrower.js'
import { type Execute, NOWAIT, type RunCall } from '../mariadb-pool.js'
import {
  type BoundStatement,
  bytesOfValues,
  claimOf,
  insertionOf,
  padded,
  updateOf,
} from '../mariadb-statements.js'
import type { MariadbSaveTable } from '../mariadb-table.js'
import type { ReadContext } from '../save-slot.js'
import { classifyBatchError, classifyRefusal, isRefusal } from './mariadb-outcomes.js'
import {
  type BatchFailure,
  CLAIM_TRAITS,
  type Claim,
  type Outcome,
  type Statement,
  SWAP_TRAITS,
  type Swap,
} from './statement.js'

const SYNTAX_ERROR = 1064

/**
 * Reads and writes the rows of one table through the queue of its pool. These databases do not say which rows a
 * statement has changed, so a batched write changes all of its rows or none.
 */
export class MariadbRows {
  private readonly reads: Statement<string, RawSave | undefined>
  private readonly claims: Statement<Claim, string | undefined>
  private readonly firstSaves: Statement<Swap, boolean>
  private readonly swaps: Statement<Swap, boolean>
  /** Whether the database has not understood a claim, as MySQL and MariaDB before 10.5 do not. */
  private lacksReturning = false

  constructor(
    private readonly borrower: Borrower<RunCall>,
    private readonly table: MariadbSaveTable,
    private readonly recordsTable: string | undefined,
  ) {
    const { name } = table
    const writes = (
      statementOf: (rows: readonly Swap[], hint: string) => BoundStatement,
    ): Statement<Swap, boolean> => ({
      ...SWAP_TRAITS,
      tablesOf: () => [name],
      one: (swap, signal) => table.swap(swap, signal),
      many: (swaps, signal) =>
        table
          .run(signal, (execute, hint) => this.writeAll(execute, swaps, statementOf(swaps, hint)))
          .catch(classifyBatchError),
    })
    this.reads = {
      tablesOf: () => [name],
      rowsOf: (id) => [id],
      one: (id, signal) => table.readRaw(id, signal, true),
      many: (ids, signal) => this.readMany(ids, signal).catch(classifyBatchError),
    }
    this.claims = {
      ...CLAIM_TRAITS,
      tablesOf: () => [name],
      many: (claims, signal) => this.claimMany(claims, signal),
    }
    this.firstSaves = writes((rows, hint) => insertionOf({ name, hint, rows }))
    this.swaps = writes((rows, hint) =>
      updateOf([{ name, hint, rows }], { isRepeatable: false, waits: false }),
    )
  }

  select(id: string, { needsPrimary, signal }: ReadContext): Promise<RawSave | undefined> {
    return needsPrimary ? this.borrower.queue.run(this.reads, id, signal) : this.table.readRaw(id, signal)
  }

  get canClaim(): boolean {
    return this.recordsTable !== undefined && !this.lacksReturning
  }

  claim(claim: Claim, signal: AbortSignal): Promise<string | undefined> {
    return this.borrower.queue.run(this.claims, claim, signal)
  }

  swap(swap: Swap, signal: AbortSignal): Promise<boolean> {
    return this.borrower.queue.run(swap.expected === null ? this.firstSaves : this.swaps, swap, signal)
  }

  /** Reads several saves, and fails on a lock. With `SKIP LOCKED`, a locked save would look like a missing one. */
  private async readMany(
    ids: readonly string[],
    signal: AbortSignal,
  ): Promise<Outcome<RawSave | undefined>[]> {
    const values = padded(ids, ids[0]!)
    const rows = await this.table.run(signal, (execute, hint) =>
      execute<[Buffer, Buffer | null, Buffer | null][]>(
        `SELECT id, state, mark FROM ${this.table.name} ${hint} WHERE id IN (${values.map(() => '?')}) FOR UPDATE ${NOWAIT}`,
        values,
        { waits: false },
      ),
    )
    const found = new Map(
      rows.map(([id, bytes, mark]) => [
        id.toString(),
        { bytes: bytes ?? Buffer.alloc(0), mark: mark?.toString() ?? null },
      ]),
    )
    return ids.map((id) => ({ result: found.get(id) }))
  }

  private async claimMany(
    claims: readonly Claim[],
    signal: AbortSignal,
  ): Promise<Outcome<string | undefined>[] | BatchFailure<string | undefined>> {
    const { recordsTable, table } = this
    try {
      const rows = await table.run(signal, (execute, hint) => {
        const { sql, values } = claimOf({ name: table.name, hint, rows: claims }, recordsTable!)
        return execute<[Buffer, Buffer | null][]>(sql, values, { waits: false })
      })
      // Bytes that are not UTF-8 must fail as JSON, and not turn into other characters.
      const states = new Map(rows.map(([id, bytes]) => [id.toString(), (bytes && decodeText(bytes)) ?? '']))
      return claims.map(({ id }) => ({ result: states.get(id) }))
    } catch (error) {
      if (!isRefusal(error)) throw error
      this.lacksReturning ||= (error as { errno?: number }).errno === SYNTAX_ERROR
      if (!this.lacksReturning) return classifyRefusal(error)
      return claims.map(() => ({ result: undefined }))
    }
  }

  private async writeAll(
    execute: Execute,
    swaps: readonly Swap[],
    { sql, values }: BoundStatement,
  ): Promise<Outcome<boolean>[] | BatchFailure<boolean>> {
    if (bytesOfValues(values) > (await this.table.packetBytesOf(execute))) return { batchFailure: 'alone' }
    const { affectedRows } = await execute<{ affectedRows: number }>(sql, values, { waits: false })
    if (affectedRows === 0) return { batchFailure: { result: false } }
    if (affectedRows !== swaps.length)
      throw new Error(
        `only ${affectedRows} of ${swaps.length} saves have changed; check the triggers of ${this.table.name}`,
      )
    return swaps.map(() => ({ result: true }))
  }
}
