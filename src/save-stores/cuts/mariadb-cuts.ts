import { InvalidArgumentError } from '../../base/model/errors.js'
import type { JointStore, JointSwap } from '../../saves/groups/joint-store.js'
import type { Borrower } from '../borrower.js'
import type { Execute, RunCall } from '../mariadb-pool.js'
import { bytesOfValues, type TablePart, updateOf } from '../mariadb-statements.js'
import { classifyBatchError } from '../queue/mariadb-outcomes.js'
import type { BatchFailure, Outcome, Statement } from '../queue/statement.js'
import { byTable, CUT_TRAITS, type RowAddress } from './rows.js'

/** A deadlock, and a row that has changed since the statement's snapshot. The statement has had no effect then. */
const LOST_RACE: ReadonlySet<unknown> = new Set([1213, 1020])
const MAX_ATTEMPTS = 10
/** The fraction of a packet that the states may fill. The rest is left for the ids, the marks and what the deals add. */
const PACKET_FRACTION = 0.75

export interface MariadbTable {
  readonly name: string
  /** Returns the index hint for the key on `id`. */
  keyHintOf(execute: Execute): Promise<string>
}

type Address = RowAddress<MariadbTable>
type Cut = readonly JointSwap<Address>[]

const STORES = new WeakMap<Borrower<RunCall>, MariadbCuts>()

/**
 * Returns the pool's writer of *cuts*, which replace several saves atomically. A cut is one statement, so a frozen
 * server holds no lock.
 */
export function mariadbCutsOf(borrower: Borrower<RunCall>): JointStore<Address> {
  const store = STORES.get(borrower) ?? new MariadbCuts(borrower)
  STORES.set(borrower, store)
  return store
}

class MariadbCuts implements JointStore<Address> {
  readonly name = 'a pool of MariaDB or MySQL'
  /** The database's `max_allowed_packet`, which is read for the first cut, and again after a failure. */
  private packetBytes: number | undefined
  maxBytes: number | undefined

  private readonly cuts: Statement<Cut, boolean> = {
    ...CUT_TRAITS,
    one: (cut, signal) => this.swapOne(cut, signal),
    many: (cuts, signal) => this.swapMany(cuts, signal),
  }

  constructor(private readonly borrower: Borrower<RunCall>) {}

  swapAll(cut: Cut, signal: AbortSignal): Promise<boolean> {
    return this.borrower.queue.run(this.cuts, cut, signal).catch((error: unknown) => {
      this.packetBytes = undefined
      throw error
    })
  }

  private async swapOne(cut: Cut, signal: AbortSignal): Promise<boolean> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.swap(cut, { waits: true }, signal)
      } catch (error) {
        if (attempt === MAX_ATTEMPTS || !LOST_RACE.has((error as { errno?: number })?.errno)) throw error
      }
    }
  }

  /** Several cuts are stored as if they were one. */
  private async swapMany(
    cuts: readonly Cut[],
    signal: AbortSignal,
  ): Promise<Outcome<boolean>[] | BatchFailure<boolean>> {
    try {
      const result = await this.swap(cuts.flat(), { waits: false }, signal)
      return result ? cuts.map(() => ({ result })) : { batchFailure: { result } }
    } catch (error) {
      return error instanceof InvalidArgumentError ? { batchFailure: 'alone' } : classifyBatchError(error)
    }
  }

  private swap(cut: Cut, options: { waits: boolean }, signal: AbortSignal): Promise<boolean> {
    const work = async (execute: Execute) => {
      const tables: TablePart[] = []
      for (const { rows, table } of byTable(cut)) {
        const swaps = rows.map(({ address, ...swap }) => ({ ...swap, id: address.id }))
        tables.push({ name: table.name, hint: await table.keyHintOf(execute), rows: swaps })
      }
      const { sql, values } = updateOf(tables, { ...options, isRepeatable: true })
      await this.requireRoom(execute, values)
      return (await execute<{ affectedRows: number }>(sql, values, options)).affectedRows === cut.length
    }
    return this.borrower.run(signal, (runCall) => runCall(work))
  }

  /** The server answers an oversized packet by dropping the connection, which would hide the cause. */
  private async requireRoom(execute: Execute, values: readonly string[]): Promise<void> {
    const limit =
      this.packetBytes ?? Number((await execute<[[unknown]]>('SELECT @@max_allowed_packet'))[0][0])
    this.packetBytes = limit
    this.maxBytes = Math.floor(limit * PACKET_FRACTION)
    const bytes = bytesOfValues(values)
    if (bytes > limit)
      throw new InvalidArgumentError(
        `saves of ${bytes} bytes have to be stored together; raise max_allowed_packet of the database, which is ${limit}`,
      )
  }
}
