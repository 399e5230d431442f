import { expiredBefore } from '../../base/model/store-token.js'
import type { StoreTokens } from '../../saves/core/store-uses.js'
import type { Borrower } from '../borrower.js'
import type { RunCall } from '../mariadb-pool.js'
import { DENIED } from './mariadb-records.js'
import { FIRST_ROW_OF_TOKENS, rowsOfToken } from './place.js'

const DUPLICATE_ENTRY = 1062
const READ_ONLY = 1290

const errnoOf = (error: unknown) => (error as { errno?: number })?.errno

/**
 * Keeps a store's *tokens*, the random values that distinguish it from its copies. `table` is the quoted name of the
 * table of its identity.
 */
export function mariadbTokens(borrower: Borrower<RunCall>, table: string): StoreTokens {
  const run = (sql: string, values: string[], signal: AbortSignal) =>
    borrower.run(signal, (runCall) => runCall((execute) => execute(sql, values)))
  return {
    async write(token, signal) {
      for (const row of rowsOfToken(token)) {
        try {
          await run(
            `INSERT INTO ${table} VALUES (CAST(CONCAT(?) AS SIGNED), ?)`,
            [String(row), token],
            signal,
          )
          return true
        } catch (error) {
          if (DENIED.has(errnoOf(error))) return false
          if (errnoOf(error) !== DUPLICATE_ENTRY) throw error
        }
      }
      return false
    },
    has: (token, signal) =>
      borrower.run(signal, async (runCall) => {
        // Since MariaDB 12, `read_only` is a word rather than a number.
        const sql = `SELECT COUNT(*), CONCAT(@@read_only) IN ('0', 'OFF') FROM ${table} WHERE identity = ?`
        const [[count, isPrimary]] = await runCall((execute) => execute<[[unknown, unknown]]>(sql, [token]))
        if (Number(count) > 0) return true
        if (!Number(isPrimary))
          throw Object.assign(new Error('the database is read-only'), { errno: READ_ONLY })
        return false
      }),
    async remove(probe, signal) {
      const sql = `DELETE FROM ${table} WHERE id >= ${FIRST_ROW_OF_TOKENS} AND (identity = ? OR identity < ?)`
      await run(sql, [probe, expiredBefore(probe)], signal).catch((error: unknown) => {
        if (!DENIED.has(errnoOf(error))) throw error
      })
    },
  }
}
