import type { Borrower } from '../borrower.js'
import type { BatchFailure } from './statement.js'

const LOCKED = /^(55P03|40P01|40001)$/
/** The errors that concern the connection or the whole database. After some of them, the statement may have been committed. */
const OUTAGE_STATES = /^(08|25|28|3D|40003|53|57|58|XX)/
/** After a lost connection, a shutdown or a failed write, the statement may have been committed. */
const UNKNOWN_OUTCOMES = /^(08|40003|57P|58)/

/**
 * A condition that is always true, and limits the waits that `SKIP LOCKED` cannot avoid, as in a trigger or on a unique index. It lasts
 * until the end of the transaction, which on anything but a pool may be the game's own.
 */
export function shortLockTimeoutSql({ isPool }: Pick<Borrower<unknown>, 'isPool'>): string {
  return isPool ? "(SELECT set_config('lock_timeout', '50ms', true)) IS NOT NULL" : 'true'
}

/**
 * Classifies the error of a batch that the database has rolled back for a reason that a single row can cause.
 * @throws any other error
 */
export function classifyBatchError(error: unknown): BatchFailure<never> {
  const { code, severity } = (error ?? {}) as { code?: string; severity?: string }
  if (code === undefined || severity === undefined || OUTAGE_STATES.test(code)) throw error
  return { batchFailure: LOCKED.test(code) ? 'locked' : 'rejected' }
}

/**
 * Classifies the error of a statement that its caller can do without, so that no refusal fails that caller.
 * @throws an error after which the statement may have taken effect
 */
export function classifyRefusal(error: unknown): BatchFailure<never> {
  const { code, severity } = (error ?? {}) as { code?: string; severity?: string }
  // A database may translate the severity, so it only shows that the database has answered, and the code decides.
  if (code === undefined || severity === undefined || UNKNOWN_OUTCOMES.test(code)) throw error
  return { batchFailure: 'rejected' }
}
