import {
  BackendLoginError,
  BackendPermissionError,
  BackendReadOnlyError,
  BackendTlsError,
  SiloMeshError,
} from '../../base/model/errors.js'
import { isTlsRefusal } from '../tls-errors.js'

type Meaning = readonly [
  says: RegExp,
  meaning: new (message: string) => Error,
  advice: string,
  /** Whether to quote Redis's own message, which is never done for login errors. */
  isQuoted: boolean,
]

const MEANINGS: readonly Meaning[] = [
  [
    /WRONGPASS|NOAUTH|invalid password|without any password/,
    BackendLoginError,
    'Redis does not accept the user name or the password: check both, and SILO_MESH_BACKEND_PASSWORD',
    false,
  ],
  [
    /NOPERM|no permissions|can't run this command|can't access at least one/i,
    BackendPermissionError,
    'the Redis user lacks a permission that docs/guide/backends.md lists',
    true,
  ],
  [
    /READONLY|MISCONF|NOREPLICAS|OOM command/,
    BackendReadOnlyError,
    'Redis is refusing writes at present',
    true,
  ],
]

/**
 * Translates a Redis or client error into one that tells an operator what to do. Client errors hold the failed
 * command, which may include the password, so they are never kept as the cause.
 */
export function explainRedis(error: unknown): Error {
  if (!(error instanceof Error)) return new Error('Redis failed')
  if (error instanceof SiloMeshError) return error
  const { message } = error
  for (const [says, Meaning, advice, isQuoted] of MEANINGS) {
    if (says.test(message)) return new Meaning(isQuoted ? `${advice}: ${message}` : advice)
  }
  if (isTlsRefusal(error))
    return new BackendTlsError(
      `no TLS connection to Redis: ${message}. Check the port, and that options.tls.ca has the authority of its certificate`,
    )
  return Object.hasOwn(error, 'command') ? new Error(message) : error
}
