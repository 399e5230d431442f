import { NoQuorumError, SiloMeshError } from './errors.js'

/** The backend answers, and cannot be used as it is. Nothing was lost; its message says what to change. */
export class BackendRefusedError extends SiloMeshError {
  readonly code: string = 'BACKEND_REFUSED'
  readonly retryable: boolean = false
}

/** The backend does not accept the user name or the password. Nothing was lost. */
export class BackendLoginError extends BackendRefusedError {
  override readonly code = 'BACKEND_LOGIN'
}

/** The user may log in to the backend, and may not do there what a server has to do. Nothing was lost. */
export class BackendPermissionError extends BackendRefusedError {
  override readonly code = 'BACKEND_PERMISSION'
}

/** No TLS connection to the backend came about: a certificate that is not trusted, or a port without TLS. Nothing was lost. */
export class BackendTlsError extends BackendRefusedError {
  override readonly code = 'BACKEND_TLS'
}

/** The backend takes no writes, as a replica or during a failover. The node goes on, and tries again. */
export class BackendReadOnlyError extends BackendRefusedError {
  override readonly code = 'BACKEND_READ_ONLY'
  override readonly retryable = true
}

/**
 * The backend has fewer strong keys than it had, or is another one. Strong operations wait until servers have put back what they
 * know. The call has changed nothing.
 */
export class StoreWentBackError extends NoQuorumError {
  override readonly code = 'STORE_WENT_BACK'
  override readonly retryable = true
}

/** The backend holds the data of another mesh: its servers have another secret. Nothing was read or written there. */
export class ForeignStoreError extends SiloMeshError {
  readonly code = 'STORE_FOREIGN'
  readonly retryable = false
}

/** The strong keys are moving to another home, or this server cannot reach the new one. The call has changed nothing. */
export class HomeMovingError extends NoQuorumError {
  override readonly code = 'HOME_MOVING'
  override readonly retryable = true
}
