import { SiloMeshError } from '../base/model/errors.js'

export { RefusedError, UsageError } from '../base/model/program-errors.js'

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
