/**
 * The statements that write several saves to MariaDB or MySQL. A join may have only 61 tables, so the rows are not joined one by one: a
 * table of the numbers from 1 on selects each row's values among the parameters.
 */
import { ROW_OF_RECORD } from './identity/place.js'
import { NOWAIT } from './mariadb-pool.js'
import type { Claim, Swap } from './queue/statement.js'

/** The type and the length of a parameter. */
const BYTES_PER_VALUE = 12

export interface TablePart<Row = Swap> {
  readonly name: string
  /** The index hint for the key on `id`. */
  readonly hint: string
  readonly rows: readonly Row[]
}

export interface BoundStatement {
  readonly sql: string
  readonly values: readonly string[]
}

interface UpdateOptions {
  /** Whether a row also matches if it has its new mark. */
  readonly isRepeatable: boolean
  readonly waits: boolean
}

/**
 * Locks and counts the matching rows, and updates them only if none is missing. A trailing space makes a repetition a change, without
 * which replicas would not have to confirm it.
 */
export function updateOf(
  tables: readonly TablePart[],
  { isRepeatable, waits }: UpdateOptions,
): BoundStatement {
  const { column, values } = columns()
  const all = tables.flatMap(({ rows }) => rows)
  const mayRepeat = isRepeatable || all.some(({ expected, mark }) => expected === mark)
  const matching = isRepeatable ? (['expected', 'mark'] as const) : (['expected'] as const)
  const locks = tables.map(
    ({ hint, name, rows }, index) => `(SELECT COUNT(*) AS found
      FROM ${numbersFor(rows.length)} STRAIGHT_JOIN ${name} AS held ${hint} ON held.id = ${column(rows, 'id')}
      WHERE held.mark IN (${matching.map((field) => column(rows, field))}) FOR UPDATE ${waits ? '' : NOWAIT}) AS locked${index}`,
  )
  const joins = tables.map(
    ({ hint, name, rows }, index) =>
      `LEFT JOIN ${name} AS t${index} ${hint} ON t${index}.id = ${column(rows, 'id')}`,
  )
  const changes = tables.map(({ rows }, index) => {
    const space = mayRepeat ? `IF(RIGHT(t${index}.state, 1) = X'20', X'', X'20')` : "X''"
    return `t${index}.mark = ${column(rows, 'mark')}, t${index}.state = CONCAT(${column(rows, 'json')}, ${space})`
  })
  const longest = Math.max(...tables.map(({ rows }) => rows.length))
  const sql = `UPDATE ${[...locks, numbersFor(longest)].join(' STRAIGHT_JOIN ')} ${joins.join(' ')} SET ${changes}
    WHERE ${tables.map((_, index) => `locked${index}.found`).join(' + ')} = CAST(CONCAT(?) AS UNSIGNED)`
  return { sql, values: [...values, String(all.length)] }
}

/**
 * Inserts several first saves, and fails if any of the rows exists. An INSERT takes no hint, so a subquery that reads
 * nothing carries it. That subquery also gives the states the type of their column: MySQL passes the rows through a
 * temporary table, in which it would silently cut a parameter to 65,535 bytes.
 */
export function insertionOf({ hint, name, rows }: TablePart): BoundStatement {
  const { column, values } = columns()
  const sql = `INSERT INTO ${name} (id, mark, state) SELECT ${column(rows, 'id')}, ${column(rows, 'mark')},
    COALESCE(${column(rows, 'json')}, (SELECT state FROM ${name} AS keyed ${hint} WHERE FALSE))
    FROM ${numbersFor(rows.length)} WHERE due.number <= CAST(CONCAT(?) AS UNSIGNED)`
  return { sql, values: [...values, String(rows.length)] }
}

/**
 * Swaps the marks of the rows that match, and returns their ids and states. Only an INSERT can return rows, and only in MariaDB. This one
 * inserts nothing, since it selects and locks rows that exist.
 */
export function claimOf({ hint, name, rows }: TablePart<Claim>, recordsTable: string): BoundStatement {
  const { column, values } = columns()
  const sql = `INSERT INTO ${name} (id, mark, state) SELECT held.id, ${column(rows, 'mark')}, held.state
    FROM ${numbersFor(rows.length)} STRAIGHT_JOIN ${name} AS held ${hint} ON held.id = ${column(rows, 'id')}
    WHERE held.mark = ${column(rows, 'expected')}
      AND ${column(rows, 'identity')} = (SELECT CAST(CONVERT(identity USING ascii) AS BINARY) FROM ${recordsTable} WHERE id = ${ROW_OF_RECORD.identity})
    FOR UPDATE ON DUPLICATE KEY UPDATE ${name}.mark = VALUES(mark) RETURNING id, state`
  return { sql, values }
}

export function bytesOfValues(values: readonly string[]): number {
  return values.reduce((sum, value) => sum + Buffer.byteLength(value) + BYTES_PER_VALUE, 0)
}

/**
 * Pads a list of parameters to one of a few lengths. Each length is another prepared statement, and the server limits
 * their number.
 */
export function padded<Value>(values: readonly Value[], filler: Value): Value[] {
  return Array.from({ length: paddedLength(values.length) }, (_, index) => values[index] ?? filler)
}

function paddedLength(rows: number): number {
  let length = 2
  while (length < rows) length *= 4
  return length
}

/** The calls of `column` must be in the order in which their results appear in the statement. */
function columns() {
  const values: string[] = []
  const column = <Field extends string>(rows: readonly Record<Field, string | null>[], field: Field) => {
    const texts = rows.map((row) => row[field]!)
    // No save has the empty id.
    const all = padded(texts, '')
    values.push(...all)
    return `CAST(ELT(due.number, ${all.map(() => '?')}) AS BINARY)`
  }
  return { column, values }
}

function numbersFor(rows: number): string {
  const numbers = Array.from({ length: paddedLength(rows) }, (_, index) => `SELECT ${index + 1} AS number`)
  return `(${numbers.join(' UNION ALL ')}) AS due`
}
