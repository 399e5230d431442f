import {
  BackendLoginError,
  BackendPermissionError,
  BackendRefusedError,
  BackendTlsError,
} from '../../base/model/errors.js'
import { isTlsRefusal } from '../tls-errors.js'

/**
 * JetStream's codes for a stream that it will not create: too many streams, invalid settings, subjects of another
 * stream, replicas without a cluster, and an account that requires a size limit.
 */
const STREAM_REFUSALS: readonly unknown[] = [10027, 10052, 10065, 10074, 10113]

/**
 * What an error of the client means for the operator; undefined when NATS is only away. The names are those of the classes of
 * `@nats-io/nats-core` and `@nats-io/jetstream`, which are loaded for those who use NATS.
 */
export function refusalOf(error: unknown): BackendRefusedError | undefined {
  if (!(error instanceof Error)) return undefined
  const cause = error
  if (isTlsRefusal(error))
    return new BackendTlsError(
      `no TLS connection to NATS: ${error.message}. Check the port, and that options.tls.ca has the authority of its certificate`,
    )
  if (STREAM_REFUSALS.includes((error as { code?: unknown }).code))
    return new BackendRefusedError(
      `NATS does not create the streams: ${error.message}. Check \`replicas\`, \`prefix\` and the limits of the account`,
      { cause },
    )
  switch (error.name) {
    case 'AuthorizationError':
    case 'UserAuthenticationExpiredError':
      return new BackendLoginError('NATS does not accept the user name, the password or the token', { cause })
    case 'PermissionViolationError':
      return new BackendPermissionError(`the user of NATS may not do this: ${error.message}`, { cause })
    case 'JetStreamNotEnabled':
      return new BackendRefusedError('this NATS has no JetStream: start nats-server with -js', { cause })
    default:
      return undefined
  }
}
