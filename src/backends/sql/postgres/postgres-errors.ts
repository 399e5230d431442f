import {
  BackendLoginError,
  BackendPermissionError,
  BackendReadOnlyError,
  BackendRefusedError,
  BackendSchemaError,
  BackendTlsError,
  SiloMeshError,
} from '../../../base/model/errors.js'
import { isTlsRefusal } from '../../tls-errors.js'

interface DriverError {
  readonly code?: unknown
  readonly message?: unknown
}

const LOGIN = ['28000', '28P01']
/** serialization_failure, deadlock_detected, lock_not_available; unique_violation: two servers have created the same row. */
const CONFLICTS = ['40001', '40P01', '55P03', '23505']
const READ_ONLY = '25006'

export function isPostgresConflict(error: unknown): boolean {
  return CONFLICTS.includes(String((error as DriverError).code))
}

/**
 * Translates a driver error. Only PostgreSQL's message is kept, since it contains neither the password nor the
 * query.
 */
export function explainPostgres(error: unknown): Error {
  if (error instanceof SiloMeshError) return error
  const { code, message } = error as DriverError
  const text = `PostgreSQL: ${String(message)}`
  if (LOGIN.includes(String(code)))
    return new BackendLoginError(`${text}. Check the user name and the password`)
  if (code === '3D000') return new BackendRefusedError(`${text}. Create it, or name another one in the URL`)
  if (code === '3F000')
    return new BackendRefusedError(`${text}. Create the schema and grant it to the user, or name another one`)
  if (code === '42501')
    return new BackendPermissionError(
      `${text}. The user needs to create tables once: grant create on schema public to it, or let its owner connect first`,
    )
  if (code === '42703' || code === '42P01')
    return new BackendSchemaError(
      `${text}. The tables belong to another program or were altered: choose a different \`prefix\``,
    )
  if (code === READ_ONLY) return new BackendReadOnlyError(`${text}. Connect to the primary server`)
  if (isTlsRefusal(error))
    return new BackendTlsError(`${text}. Check \`ssl\` in the options, and the certificate of the server`)
  return new Error(text)
}
