/** Keeps a store's *tokens*, the random values that distinguish it from its copies, as rows in the table of its identity. */

import { expiredBefore } from '../../base/model/store-token.js'
import type { StoreTokens } from '../../saves/core/store-uses.js'
import type { Borrower } from '../borrower.js'
import { AS_TEXT, DURABLY, type PostgresSavesPool, READ_ONLY_TRANSACTION } from '../postgres-pool.js'
import { FIRST_ROW_OF_TOKENS, rowsOfToken } from './place.js'
import type { PostgresRecords } from './postgres-records.js'

const INSUFFICIENT_PRIVILEGE = '42501'

export function postgresTokens(borrower: Borrower<PostgresSavesPool>, records: PostgresRecords): StoreTokens {
  const run = (textOf: (table: string) => string, values: string[], signal: AbortSignal) =>
    borrower.run(signal, async (client) => {
      if (!records.knownTable) throw new Error('the store has lost its identity')
      const statement = { text: textOf(records.knownTable), values, types: AS_TEXT }
      const [row] = (await client.query(statement)).rows as Record<string, string>[]
      if (row?.read_only === 'on')
        throw Object.assign(new Error('the database is read-only'), { code: READ_ONLY_TRANSACTION })
      return row
    })
  const unlessDenied = (error: { code?: string }) => {
    if (error.code !== INSUFFICIENT_PRIVILEGE) throw error
  }
  return {
    async write(token, signal) {
      const insert = (
        table: string,
      ) => `INSERT INTO ${table} SELECT free, $1::text FROM unnest(ARRAY[${rowsOfToken(token)}]) AS free
        WHERE NOT EXISTS (SELECT FROM ${table} WHERE id = free) LIMIT 1 ON CONFLICT DO NOTHING ${DURABLY}`
      return (await run(insert, [token], signal).catch(unlessDenied)) !== undefined
    },
    async has(token, signal) {
      const select = (table: string) =>
        `SELECT count(*)::text, current_setting('transaction_read_only') AS read_only FROM ${table} WHERE identity = $1`
      return (await run(select, [token], signal))!.count !== '0'
    },
    async remove(probe, signal) {
      const remove = (table: string) =>
        `DELETE FROM ${table} WHERE id >= ${FIRST_ROW_OF_TOKENS} AND (identity = $1 OR identity < $2 COLLATE "C")`
      await run(remove, [probe, expiredBefore(probe)], signal).catch(unlessDenied)
    },
  }
}
