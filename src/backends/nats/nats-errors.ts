import { BackendLoginError, BackendPermissionError, BackendRefusedError } from '../../base/model/errors.js'

/**
 * What an error of the client means for the operator; undefined when NATS is only away. The names are those of the classes of
 * `@nats-io/nats-core` and `@nats-io/jetstream`, which are loaded for those who use NATS.
 */
export function refusalOf(error: unknown): BackendRefusedError | undefined {
  if (!(error instanceof Error)) return undefined
  const cause = error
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
