import * as v from 'valibot'
import { SiloMeshError, TradeRefusedError } from '../base/model/errors.js'
import { lockedOutput, writeLocked } from './shortfall-json.js'

/** The codes that only the game API has, with their HTTP status. */
const REFUSALS = {
  UNAUTHENTICATED: 401,
  FOREIGN_ORIGIN: 403,
  NO_SUCH_ROUTE: 404,
  SEQUENCE_REUSED: 409,
  SEQUENCE_GAP: 409,
  INSTANCE_FENCED: 409,
  CURSOR_TOO_OLD: 410,
  TOO_LARGE: 413,
} as const

/** Messages may quote their input, and the outcomes that contain them are journalled. */
const LONGEST_MESSAGE = 600

/** Advice in the library's messages, and what a game does instead. */
const ADVICE = [
  ['{ accept: error.mark }', '"accept": true'],
  ['open it with node.saves.open()', 'open it with saves.open, and give the session in place of the scope'],
  ['node.saves', 'saves.open'],
  ['see node.worlds.add', 'see `silo-mesh world add --help`'],
  ['call session.save()', 'save it, and send saves.confirm'],
] as const

/** A request or an operation that the game API itself has refused. Nothing of it was applied. */
export class Refusal extends SiloMeshError {
  readonly retryable = false

  constructor(
    readonly code: keyof typeof REFUSALS,
    message: string,
  ) {
    super(message)
  }
}

export const problemSchema = v.object({
  code: v.string(),
  message: v.string(),
  retryable: v.boolean(),
  indeterminate: v.boolean(),
  reason: v.optional(v.pipe(v.string(), v.description('What a refused trade lacks.'))),
  locked: v.optional(lockedOutput),
  index: v.optional(v.pipe(v.number(), v.description('The position of the failed operation, from 0.'))),
})

export type Problem = v.InferOutput<typeof problemSchema>

/** Returns the wire form of an error. An error that is not silo-mesh's own is a defect, whose effect is unknown. */
export function problemOf(error: unknown): Problem {
  let text = error instanceof Error ? error.message : String(error)
  for (const [library, api] of ADVICE) text = text.replace(library, api)
  const message = text.length > LONGEST_MESSAGE ? `${text.slice(0, LONGEST_MESSAGE)}…` : text
  if (!(error instanceof SiloMeshError))
    return { code: 'DEFECT', message, retryable: false, indeterminate: true }
  const { code, indeterminate, retryable } = error
  return {
    code,
    message,
    retryable,
    indeterminate,
    ...(error instanceof TradeRefusedError && {
      reason: error.reason,
      locked: error.locked && writeLocked(error.locked),
    }),
  }
}

/** The status of a request that failed as a whole. Below 500 nothing was applied; from 500 the client repeats it. */
export function statusOf({ code }: Problem): number {
  if (code === 'INVALID_ARGUMENT') return 400
  if (code === 'DEFECT') return 500
  return REFUSALS[code as keyof typeof REFUSALS] ?? 503
}

export function fencedInstance(client: string): Refusal {
  return new Refusal(
    'INSTANCE_FENCED',
    `a newer instance of ${client} has connected to this node; stop this one, or give each its own name`,
  )
}
