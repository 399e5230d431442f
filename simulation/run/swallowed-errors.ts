import { InvalidArgumentError, InvariantViolation, SiloMeshError } from '../../src/base/model/errors.js'
import type { Logger } from '../../src/base/model/logger.js'
import { type Run, stackOf } from './run.js'

/** Neither a fault nor a caller explains these in a mesh of honest servers whose games pass valid arguments. */
const DEFECTS = [InvalidArgumentError, InvariantViolation, TypeError, RangeError, ReferenceError]
/** A snapshot's writer prepares these for a later call, and ends an aborted write with one. */
const PREPARED = /^the snapshot was (committed|aborted)$/

function judge(run: Run, error: unknown, how: string, server?: number): void {
  run.checked('N4')
  if (DEFECTS.some((defect) => error instanceof defect && !PREPARED.test(error.message)))
    run.fail('N4', `${how}: ${stackOf(error)}`, server)
}

/**
 * Finds errors that point to a defect and that background work swallows (N4), so that they never go unhandled. The product's own errors are
 * judged as they are constructed, and those of JavaScript when a promise's `catch` gets them.
 */
export function watchSwallowedErrors(run: Run): void {
  class JudgedError extends Error {
    constructor(message: string, options?: ErrorOptions) {
      super(message, options)
      judge(run, this, 'thrown')
    }
  }
  Object.setPrototypeOf(SiloMeshError, JudgedError)
  run.atCleanUp(() => Object.setPrototypeOf(SiloMeshError, Error))
  run.override(Promise.prototype, 'catch', (original) => {
    return function (this: Promise<unknown>, handle) {
      return original.call(this, (error: unknown) => {
        judge(run, error, 'caught')
        return handle ? handle(error) : Promise.reject(error)
      })
    }
  })
}

/** A logger that finds the errors which background work merely logs. */
export function judgingLogger(run: Run, server: number): Logger {
  const log = (fields: { error?: unknown }, message: string) => {
    if (fields.error !== undefined) judge(run, fields.error, `logged as "${message}"`, server)
    if (message.endsWith('broke the protocol'))
      run.fail('N4', `${message}: ${JSON.stringify(fields)}`, server)
  }
  return { debug: log, info: log, warn: log, error: log }
}
