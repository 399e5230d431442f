import type { BatchFailure } from './statement.js'

/** A wait that has timed out, a lock under NOWAIT, a deadlock, and a row that has changed since the statement's snapshot. */
const LOCKED: ReadonlySet<unknown> = new Set([1205, 3572, 1213, 1020])
const DUPLICATE_ENTRY = 1062
/** A join under `sql_safe_updates`, a trigger's own error and MySQL's failed check, whose states say nothing. */
const REJECTED: ReadonlySet<unknown> = new Set([1175, 1644, 3819])
/** A missing feature, bad data, a constraint, and a statement that is denied or not understood. */
const REJECTED_STATES = /^(0A|22|23|42)/
/** After these errors of a commit or a rollback, the statement may have taken effect. */
const FAILED_COMMITS: ReadonlySet<unknown> = new Set([1180, 1181])
/** The same holds for a lost connection, and for a statement that was killed, perhaps while it awaited a replica. */
const INTERRUPTED_STATES = /^(08|70)/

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

/** Whether the database itself has answered a statement with an error, and so has rolled it back. */
export function isRefusal(error: unknown): boolean {
  const {
    errno = 0,
    fatal,
    sqlState,
  } = (error ?? {}) as { errno?: number; fatal?: boolean; sqlState?: string }
  if (sqlState === undefined || fatal) return false
  // A proxy reports the loss of its own connection under the numbers of a client, or under those of ProxySQL.
  const isOfProxy = (errno >= 2000 && errno < 3000) || errno >= 9000
  return !isOfProxy && !FAILED_COMMITS.has(errno) && !INTERRUPTED_STATES.test(sqlState)
}

/** Classifies the refusal of a statement that its caller can do without, so that no number of an error fails that caller. */
export function classifyRefusal(error: unknown): BatchFailure<never> {
  return { batchFailure: LOCKED.has((error as { errno?: number }).errno) ? 'locked' : 'rejected' }
}
