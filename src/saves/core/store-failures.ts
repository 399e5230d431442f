/**
 * Classifies the error of a write. The writers of single saves and of *cuts*, which store several saves at once, use
 * the same rules.
 */

import { ConflictError, DiskError, InvalidArgumentError, SaveCallbackError } from '../../base/model/errors.js'
import type { Failure } from './write-state.js'

/**
 * The SQLSTATEs of a database that takes no writes for now, although it may answer reads: a lost connection, a read-only
 * transaction, a deadlock, a lack of resources, a lock that is not available, a timeout or a shutdown, and an I/O error. An
 * exhausted sequence (2200H) and PostgreSQL's guards against wraparound (54000) stop everybody's writes too.
 */
const UNAVAILABLE_STATES = /^(08|2200H|25006|40|53|54000|55P03|57|58|70100)/

/** MariaDB and MySQL report the same troubles under a general SQLSTATE. */
const UNAVAILABLE_NUMBERS: ReadonlySet<unknown> = new Set([
  1020, // ER_CHECKREAD
  1021, // ER_DISK_FULL
  1114, // ER_RECORD_FILE_FULL
  1205, // ER_LOCK_WAIT_TIMEOUT
  1290, // ER_OPTION_PREVENTS_STATEMENT, as under read_only
  1836, // ER_READ_ONLY_MODE
  3024, // ER_QUERY_TIMEOUT
  3572, // ER_LOCK_NOWAIT
])

/** Bad data, as when a `jsonb` column meets a NUL, a violated constraint, and nesting that is too deep. */
const CONTENT_STATES = /^(22(?!00H)|23|54001)/

/**
 * PostgreSQL also reports a value that is too large for `jsonb` or for an index as 54000. The name of the routine tells these from
 * its guards, and unlike the message it is never translated.
 */
const CONTENT_ROUTINES = /jsonb|^checkStringLen$|^index_form_tuple|^_bt_check_third_page$/i

/** This error has the SQLSTATE of a lost connection, but the same save would cause it again. */
const ER_NET_PACKET_TOO_LARGE = 1153

/** No statement has been sent, because the database has refused the connection, or its name has not resolved. */
const UNSENT_CODES: ReadonlySet<unknown> = new Set(['ECONNREFUSED', 'ENOTFOUND', 'EAI_AGAIN', '57P03'])

export function failureOf(error: unknown): Failure {
  const failure = { kind: kindOf(error), error }
  const { code } = ((error instanceof SaveCallbackError ? error.cause : error) ?? {}) as { code?: unknown }
  return UNSENT_CODES.has(code) ? { ...failure, isUnsent: true } : failure
}

function kindOf(error: unknown): Failure['kind'] {
  if (error instanceof SaveCallbackError || isOfUnavailableDatabase(error)) return 'outage'
  if (error instanceof DiskError) return 'disk'
  return error instanceof ConflictError ? 'conflict' : 'rejection'
}

/** Whether the store is at fault and not the save. Such a failure does not count towards a retry limit. */
export function isUnavailable({ kind }: Failure): boolean {
  return kind === 'outage' || kind === 'disk' || kind === 'stall'
}

/** Whether the store has refused what the save contains. The error of a cut has that of the database as its cause. */
export function isRefusedContent(error: unknown): boolean {
  const codes = codesOf(error instanceof SaveCallbackError ? error.cause : error)
  return error instanceof InvalidArgumentError || CONTENT_STATES.test(codes.state) || isTooLarge(codes)
}

function isOfUnavailableDatabase(error: unknown): boolean {
  const codes = codesOf(error)
  return !isTooLarge(codes) && (UNAVAILABLE_STATES.test(codes.state) || UNAVAILABLE_NUMBERS.has(codes.number))
}

function isTooLarge({ number, routine, state }: Codes): boolean {
  return number === ER_NET_PACKET_TOO_LARGE || (state === '54000' && CONTENT_ROUTINES.test(String(routine)))
}

interface Codes {
  readonly state: string
  readonly number?: unknown
  readonly routine?: unknown
}

/** Reads an error of `mysql2` or `pg`. The codes of any other error mean something else, and are left out. */
function codesOf(error: unknown): Codes {
  const { code, errno, routine, severity, sqlState } = (error ?? {}) as Record<string, unknown>
  if (typeof sqlState === 'string') return { state: sqlState, number: errno }
  return { state: typeof code === 'string' && severity !== undefined ? code : '', routine }
}
