import { SiloMeshError } from '../base/model/errors.js'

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

/** A package of the command line is not installed; npm leaves these out with `--omit=optional`. Nothing has been done. */
export class MissingPackageError extends SiloMeshError {
  readonly code = 'PACKAGE_MISSING'
  readonly retryable = false
  constructor(name: string, options?: ErrorOptions) {
    super(
      `the command line needs the package ${name}, which is not installed. Install it with: npm install ${name}`,
      options,
    )
  }
}
