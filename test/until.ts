import { setTimeout as delay } from 'node:timers/promises'
import { inspect, isDeepStrictEqual } from 'node:util'
import type { NotLoadedError } from '../src/base/model/errors.js'

interface UntilOptions<Value> {
  /** The awaited value. By default any truthy value ends the wait. */
  readonly is?: Value
  /** Waits in the virtual time of this mesh. */
  readonly mesh?: { pass(ms: number): Promise<unknown> }
  readonly stepMs?: number
  /** It only ends a test that has failed, so it is long enough for a very busy machine. */
  readonly timeoutMs?: number
  /** Names the wait in the error, in place of the source text of `look`. */
  readonly what?: string
}

/** An earlier release has its own classes of errors, so the code decides. */
function isNotLoaded(value: unknown): value is NotLoadedError {
  return value instanceof Error && 'code' in value && value.code === 'NOT_LOADED'
}

/** A server that has yet to load refuses reads, and that refusal then stands for the value. */
async function lookIfLoaded<Value>(look: () => Value | Promise<Value>): Promise<Value | NotLoadedError> {
  try {
    return await look()
  } catch (error) {
    if (isNotLoaded(error)) return error
    throw error
  }
}

/** Polls `look` and resolves to its value, or fails with the last value that it has seen. */
export async function until<Value>(
  look: () => Value | Promise<Value>,
  options: UntilOptions<Value> = {},
): Promise<NonNullable<Value>> {
  const { mesh, stepMs = mesh ? 50 : 20, timeoutMs = 180_000, what = String(look) } = options
  const startedMs = performance.now()
  for (let steps = 0; ; steps++) {
    const value = await lookIfLoaded(look)
    const isThere = 'is' in options ? isDeepStrictEqual(value, options.is) : value
    if (isThere && !isNotLoaded(value)) return value as NonNullable<Value>
    if ((mesh ? steps * stepMs : performance.now() - startedMs) >= timeoutMs) {
      const awaited = 'is' in options ? ` instead of ${inspect(options.is)}` : ''
      throw new Error(`after ${timeoutMs} ms, ${what} is still ${inspect(value)}${awaited}`)
    }
    await (mesh ? mesh.pass(stepMs) : delay(stepMs))
  }
}
