import { MissingPackageError } from './errors.js'

/** Translates a failed import into a `MissingPackageError`, and returns any other error unchanged. */
export function explainImport(error: unknown): unknown {
  if (!(error instanceof Error) || (error as NodeJS.ErrnoException).code !== 'ERR_MODULE_NOT_FOUND')
    return error
  // Node gives the name of a package in its message alone.
  const [, name] = /^Cannot find package '([^']+)'/.exec(error.message) ?? []
  return name === undefined ? error : new MissingPackageError(name, { cause: error })
}
