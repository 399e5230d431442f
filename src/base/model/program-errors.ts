/** Errors of the `silo-mesh` program. Several of its layers raise them, and the library exports none. */
import { SiloMeshError } from './errors.js'

/** No running server answers for that data directory. */
export class NoNodeError extends SiloMeshError {
  readonly code = 'NO_NODE'
  readonly retryable = true
}

/** A request or an answer on the control socket that does not follow the control protocol. */
export class ControlProtocolError extends SiloMeshError {
  readonly code = 'CONTROL_PROTOCOL'
  readonly retryable = false
}

/** The running server does not know this route: it is older or newer than the program that asks. */
export class UnknownMethodError extends SiloMeshError {
  readonly code = 'UNKNOWN_METHOD'
  readonly retryable = false
}

/** A command was typed wrongly; nothing has been done. */
export class UsageError extends SiloMeshError {
  readonly code = 'USAGE'
  readonly retryable = false
}

/**
 * Existing state forbids the command, such as an already founded mesh or another mesh's key. Nothing has changed.
 */
export class RefusedError extends SiloMeshError {
  readonly code = 'REFUSED'
  readonly retryable = false
}
