import type { Spoilt } from './statement.js'

/** A wait that has timed out, a lock under NOWAIT, a deadlock, and a row that has changed since the statement's snapshot. */
const LOCKED: ReadonlySet<unknown> = new Set([1205, 3572, 1213, 1020])
const DUPLICATE_ENTRY = 1062
/** A join under `sql_safe_updates`, a trigger's own error and MySQL's failed check, whose states say nothing. */
const REJECTED: ReadonlySet<unknown> = new Set([1175, 1644, 3819])
/** A missing feature, bad data, a constraint, and a statement that is denied or not understood. */
const REJECTED_STATES = /^(0A|22|23|42)/

/** @throws the error, unless the database has rolled the statement back for a reason that one row can give */
export function spoiltBy(error: unknown): Spoilt<never> {
  const {
    errno,
    fatal,
    sqlState = '',
  } = (error ?? {}) as { errno?: number; fatal?: boolean; sqlState?: string }
  if (LOCKED.has(errno)) return { spoiltBy: 'locked' }
  if (errno === DUPLICATE_ENTRY) return { spoiltBy: 'alone' }
  if (!fatal && (REJECTED.has(errno) || REJECTED_STATES.test(sqlState))) return { spoiltBy: 'rejected' }
  throw error
}
