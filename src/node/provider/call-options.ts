import { CONSISTENCY_LEVELS, type ConsistencyLevel } from '../../base/model/consistency.js'
import { InvalidArgumentError } from '../../base/model/errors.js'
import { type OptionNames, requireKnownOptions } from '../../base/model/options.js'
import type { LevelOptions } from '../../base/model/sync-provider.js'

/** The timeout and signal of a call, in the form that the node's own methods take. */
export interface Patience {
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
}

const LEVEL_OPTIONS = { level: true, timeoutMs: true, signal: true } as const

/** Validates a call's options before anything is changed. @throws InvalidArgumentError */
export function checkLevelOptions<Options extends LevelOptions = LevelOptions>(
  call: string,
  options: Options,
  otherwise: ConsistencyLevel,
  known: OptionNames<Options> = LEVEL_OPTIONS as OptionNames<Options>,
): { readonly level: ConsistencyLevel; readonly patience: Patience } {
  requireKnownOptions(call, options, known)
  const { level = otherwise, timeoutMs, signal } = options
  if (!CONSISTENCY_LEVELS.includes(level))
    throw new InvalidArgumentError(
      `${call}: no consistency level ${String(level)}; ${CONSISTENCY_LEVELS.join(', ')}`,
    )
  if (timeoutMs !== undefined && !(Number.isFinite(timeoutMs) && timeoutMs >= 0))
    throw new InvalidArgumentError(`${call}: timeoutMs of 0 or more`)
  if (signal !== undefined && !(signal instanceof AbortSignal))
    throw new InvalidArgumentError(`${call}: signal: an AbortSignal`)
  return { level, patience: { ...(timeoutMs !== undefined && { timeoutMs }), ...(signal && { signal }) } }
}

/** Requires an integer delta. @throws InvalidArgumentError */
export function checkDelta(delta: unknown): bigint {
  if (typeof delta === 'bigint') return delta
  if (Number.isSafeInteger(delta)) return BigInt(delta as number)
  throw new InvalidArgumentError(
    `incrementCounter: a delta is a bigint or a safe integer, got ${typeof delta === 'number' ? delta : typeof delta}`,
  )
}
