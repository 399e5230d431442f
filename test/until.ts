import { setTimeout as delay } from 'node:timers/promises'
import { inspect, isDeepStrictEqual } from 'node:util'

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

/** Polls `look` and resolves to its value, or fails with the last value that it has seen. */
export async function until<Value>(
  look: () => Value | Promise<Value>,
  options: UntilOptions<Value> = {},
): Promise<NonNullable<Value>> {
  const { mesh, stepMs = mesh ? 50 : 20, timeoutMs = 180_000, what = String(look) } = options
  const startedMs = performance.now()
  for (let steps = 0; ; steps++) {
    const value = await look()
    if ('is' in options ? isDeepStrictEqual(value, options.is) : value) return value as NonNullable<Value>
    if ((mesh ? steps * stepMs : performance.now() - startedMs) >= timeoutMs) {
      const awaited = 'is' in options ? ` instead of ${inspect(options.is)}` : ''
      throw new Error(`after ${timeoutMs} ms, ${what} is still ${inspect(value)}${awaited}`)
    }
    await (mesh ? mesh.pass(stepMs) : delay(stepMs))
  }
}
