import { type Kysely, type SelectQueryBuilder, sql } from 'kysely'
import type { SqlTables } from './sql-tables.js'

/** The maximum number of rows in one read. */
const MAX_ROWS = 1024
/** Bytes of one statement, about. MariaDB takes 16 MiB by default, and its client writes each byte as two digits. */
const STATEMENT_BYTES = 4 * 1024 * 1024

/**
 * The position of the last row that an answer has: enough rows for `maxBytes`, and at least one. Bytes themselves are not read
 * for it.
 * @param rows in ascending order
 */
export function lastWithin<Tables, Names extends keyof Tables>(
  db: Kysely<SqlTables>,
  rows: SelectQueryBuilder<Tables, Names, { position: number; size: number }>,
  maxBytes: number,
) {
  const sized = db
    .selectFrom(rows.limit(MAX_ROWS).as('rows_sized'))
    .select(['position', sql<number>`sum(size) over (order by position) - size`.as('bytes_before')])
  return db
    .selectFrom(sized.as('rows_summed'))
    .select(({ fn }) => fn.max('position').as('last'))
    .where('bytes_before', '<', maxBytes)
}

/** Splits rows so that each part fits into one statement. */
export function* inParts<Row extends { readonly bytes: Uint8Array }>(rows: readonly Row[]): Generator<Row[]> {
  let part: Row[] = []
  let bytes = 0
  for (const row of rows) {
    if (part.length > 0 && bytes + row.bytes.length > STATEMENT_BYTES) {
      yield part
      part = []
      bytes = 0
    }
    part.push(row)
    bytes += row.bytes.length
  }
  if (part.length > 0) yield part
}

/** Wraps the bytes in a Buffer, as the drivers require, without copying. */
export function bufferOf({ buffer, byteOffset, byteLength }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength)
}
