import type { BatchFailure } from './statement.js'

/** A wait that has timed out, a lock under NOWAIT, a deadlock, and a row that has changed since the statement's snapshot. */
const LOCKED: ReadonlySet<unknown> = new Set([1205, 3572, 1213, 1020])
const DUPLICATE_ENTRY = 1062
/** A join under `sql_safe_updates`, a trigger's own error and MySQL's failed check, whose states say nothing. */
const REJECTED: ReadonlySet<unknown> = new Set([1175, 1644, 3819])
/** A missing feature, bad data, a constraint, and a statement that is denied or not understood. */
const REJECTED_STATES = /^(0A|22|23|42)/

/**
 * Classifies the error of a batch that the database has rolled back for a reason that a single row can cause.
 * @throws any other error
 */
export function classifyBatchError(error: unknown): BatchFailure<never> {
  const {
    errno,
    fatal,
    sqlState = '',
  } = (error ?? {}) as { errno?: number; fatal?: boolean; sqlState?: string }
  if (LOCKED.has(errno)) return { batchFailure: 'locked' }
  if (errno === DUPLICATE_ENTRY) return { batchFailure: 'alone' }
  if (!fatal && (REJECTED.has(errno) || REJECTED_STATES.test(sqlState))) return { batchFailure: 'rejected' }
  throw error
}
