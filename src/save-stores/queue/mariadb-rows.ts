import type { RawSave } from '../../saves/writing/save-archive.js'
import type { Borrower } from '../borrower.js'
import { type Execute, NOWAIT, type RunCall } from '../mariadb-pool.js'
import { type BoundStatement, bytesOfValues, insertionOf, padded, updateOf } from '../mariadb-statements.js'
import type { MariadbSaveTable } from '../mariadb-table.js'
import type { ReadContext } from '../save-slot.js'
import { classifyBatchError } from './mariadb-outcomes.js'
import { type BatchFailure, type Outcome, type Statement, SWAP_TRAITS, type Swap } from './statement.js'

/**
 * Reads and writes the rows of one table through the queue of its pool. These databases do not say which rows a
 * statement has changed, so a batched write changes all of its rows or none.
 */
export class MariadbRows {
  private readonly reads: Statement<string, RawSave | undefined>
  private readonly firstSaves: Statement<Swap, boolean>
  private readonly swaps: Statement<Swap, boolean>

  constructor(
    private readonly borrower: Borrower<RunCall>,
    private readonly table: MariadbSaveTable,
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
    this.firstSaves = writes((rows, hint) => insertionOf({ name, hint, rows }))
    this.swaps = writes((rows, hint) =>
      updateOf([{ name, hint, rows }], { isRepeatable: false, waits: false }),
    )
  }

  select(id: string, { needsPrimary, signal }: ReadContext): Promise<RawSave | undefined> {
    return needsPrimary ? this.borrower.queue.run(this.reads, id, signal) : this.table.readRaw(id, signal)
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
      execute<[Buffer, Buffer, Buffer | null][]>(
        `SELECT id, state, mark FROM ${this.table.name} ${hint} WHERE id IN (${values.map(() => '?')}) FOR UPDATE ${NOWAIT}`,
        values,
        { waits: false },
      ),
    )
    const found = new Map(
      rows.map(([id, bytes, mark]) => [id.toString(), { bytes, mark: mark?.toString() ?? null }]),
    )
    return ids.map((id) => ({ result: found.get(id) }))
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
