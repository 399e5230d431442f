import { InvalidArgumentError } from '../../../base/model/errors.js'
import type { JointStore, JointSwap } from '../../../items/saves/groups/joint-store.js'
import type { Borrower } from '../borrower.js'
import type { Execute, RunCall } from '../mariadb-pool.js'
import { byTable, type RowAddress } from './rows.js'

/** A deadlock, and a row that has changed since the statement's snapshot. The statement has had no effect then. */
const LOST_RACE: ReadonlySet<unknown> = new Set([1213, 1020])
const MAX_ATTEMPTS = 10
/** The rest of a packet is left for the ids, the marks and what the deals add. */
const SHARE_OF_PACKET = 0.75
/** The type and the length of a parameter. */
const BYTES_PER_VALUE = 12

export interface MariadbTable {
  readonly name: string
  /** Names the key on `id`. */
  keyHintOf(execute: Execute): Promise<string>
}

type Address = RowAddress<MariadbTable>

interface TablePart {
  readonly name: string
  readonly hint: string
  readonly rows: readonly JointSwap<Address>[]
}

const STORES = new WeakMap<Borrower<RunCall>, MariadbCuts>()

/** The tables of one pool commit together. A cut is one statement, so a server that freezes holds no lock. */
export function mariadbCutsOf(borrower: Borrower<RunCall>): JointStore<Address> {
  const store = STORES.get(borrower) ?? new MariadbCuts(borrower)
  STORES.set(borrower, store)
  return store
}

class MariadbCuts implements JointStore<Address> {
  readonly name = 'a pool of MariaDB or MySQL'
  /** It is read for the first cut, and again after a failure. */
  private packetBytes: number | undefined
  maxBytes: number | undefined

  constructor(private readonly borrower: Borrower<RunCall>) {}

  async swapAll(swaps: readonly JointSwap<Address>[], signal: AbortSignal): Promise<boolean> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.borrower.run(signal, (runCall) => runCall((execute) => this.swap(execute, swaps)))
      } catch (error) {
        this.packetBytes = undefined
        if (attempt === MAX_ATTEMPTS || !LOST_RACE.has((error as { errno?: number })?.errno)) throw error
      }
    }
  }

  private async swap(execute: Execute, swaps: readonly JointSwap<Address>[]): Promise<boolean> {
    const tables: TablePart[] = []
    for (const { rows, table } of byTable(swaps))
      tables.push({ name: table.name, hint: await table.keyHintOf(execute), rows })
    const { sql, values } = statementOf(tables, swaps.length)
    await this.requireRoom(execute, values)
    return (await execute<{ affectedRows: number }>(sql, values)).affectedRows === swaps.length
  }

  /** The server answers an oversized packet by dropping the connection, which would hide the cause. */
  private async requireRoom(execute: Execute, values: readonly string[]): Promise<void> {
    const limit =
      this.packetBytes ?? Number((await execute<[[unknown]]>('SELECT @@max_allowed_packet'))[0][0])
    this.packetBytes = limit
    this.maxBytes = Math.floor(limit * SHARE_OF_PACKET)
    const bytes = values.reduce((sum, value) => sum + Buffer.byteLength(value) + BYTES_PER_VALUE, 0)
    if (bytes > limit)
      throw new InvalidArgumentError(
        `saves of ${bytes} bytes have to be stored together; raise max_allowed_packet of the database, which is ${limit}`,
      )
  }
}

/**
 * Locks and counts the matching rows, and updates them only if none is missing. A join may have only 61 tables, so the rows are
 * not joined one by one: a table of the numbers from 1 on selects each row's values among the parameters. The trailing space
 * makes a repetition a change, without which replicas would not have to confirm it.
 */
function statementOf(tables: readonly TablePart[], total: number): { sql: string; values: string[] } {
  const values: string[] = []
  // The calls of this function must be in the order in which their results appear in the statement.
  const column = (rows: TablePart['rows'], valueIn: (row: JointSwap<Address>) => string) => {
    // No save has the empty id.
    const padded = Array.from({ length: paddedLength(rows) }, (_, index) =>
      rows[index] ? valueIn(rows[index]) : '',
    )
    values.push(...padded)
    return `CAST(ELT(due.number, ${padded.map(() => '?')}) AS BINARY)`
  }
  const ids = (rows: TablePart['rows']) => column(rows, ({ address }) => address.id)
  const marks = (rows: TablePart['rows']) => column(rows, ({ mark }) => mark)
  const locks = tables.map(
    ({ hint, name, rows }, index) => `(SELECT COUNT(*) AS found
      FROM ${numbersUpTo(paddedLength(rows))} STRAIGHT_JOIN ${name} AS held ${hint} ON held.id = ${ids(rows)}
      WHERE held.mark IN (${column(rows, ({ expected }) => expected)}, ${marks(rows)}) FOR UPDATE) AS locked${index}`,
  )
  const joins = tables.map(
    ({ hint, name, rows }, index) => `LEFT JOIN ${name} AS t${index} ${hint} ON t${index}.id = ${ids(rows)}`,
  )
  const changes = tables.map(
    ({ rows }, index) => `t${index}.mark = ${marks(rows)},
      t${index}.state = CONCAT(${column(rows, ({ json }) => json)}, IF(RIGHT(t${index}.state, 1) = X'20', X'', X'20'))`,
  )
  const longest = Math.max(...tables.map(({ rows }) => paddedLength(rows)))
  const sql = `UPDATE ${[...locks, numbersUpTo(longest)].join(' STRAIGHT_JOIN ')} ${joins.join(' ')} SET ${changes}
    WHERE ${tables.map((_, index) => `locked${index}.found`).join(' + ')} = CAST(CONCAT(?) AS UNSIGNED)`
  return { sql, values: [...values, String(total)] }
}

/** A connection keeps every statement that it has prepared, and the server allows only so many. Few lengths mean few statements. */
function paddedLength(rows: readonly unknown[]): number {
  let length = 2
  while (length < rows.length) length *= 4
  return length
}

function numbersUpTo(last: number): string {
  return `(${Array.from({ length: last }, (_, index) => `SELECT ${index + 1} AS number`).join(' UNION ALL ')}) AS due`
}
