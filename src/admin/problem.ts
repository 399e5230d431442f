import * as v from 'valibot'
import { SiloMeshError } from '../base/model/errors.js'

export const PROBLEM_TYPE = 'application/problem+json'

/**
 * The wire form of every error. The code determines a command's exit code, and the status serves other HTTP clients.
 */
export const problemSchema = v.object({
  status: v.number(),
  code: v.string(),
  message: v.string(),
  retryable: v.boolean(),
  indeterminate: v.boolean(),
})

export type Problem = v.InferOutput<typeof problemSchema>

const STATUS: Readonly<Record<string, number>> = {
  CONTROL_PROTOCOL: 400,
  INVALID_ARGUMENT: 400,
  NOT_FOUND: 404,
  UNKNOWN_METHOD: 404,
  CONFLICT: 409,
  INSUFFICIENT_QUANTITY: 409,
  INSUFFICIENT_RIGHTS: 409,
  DEFECT: 500,
  INVARIANT_VIOLATED: 500,
  LEVEL_NOT_REACHED: 504,
  OUTCOME_UNKNOWN: 504,
  READ_LEVEL_NOT_REACHED: 504,
  DISK_FULL: 507,
}
const RETRYABLE_STATUS = 503
const OTHER_STATUS = 422

/**
 * Converts an error to its wire form. Any error that is not silo-mesh's own is reported as a defect, with its
 * message but without its stack. `status` overrides the status for faults that the HTTP library found, such as an
 * oversized body.
 */
export function problemOf(error: unknown, status?: number): Problem {
  const { message } = error instanceof Error ? error : new Error(String(error))
  const { code, retryable, indeterminate } =
    error instanceof SiloMeshError ? error : { code: 'DEFECT', retryable: false, indeterminate: true }
  const fallback = retryable ? RETRYABLE_STATUS : OTHER_STATUS
  return { status: status ?? STATUS[code] ?? fallback, code, message, retryable, indeterminate }
}

/** An error that the running server reported, rebuilt in the client with its code and flags. */
export class ReportedError extends SiloMeshError {
  readonly code: string
  readonly retryable: boolean
  override readonly indeterminate: boolean

  constructor({ code, message, retryable, indeterminate }: Problem) {
    super(message)
    this.code = code
    this.retryable = retryable
    this.indeterminate = indeterminate
  }
}
