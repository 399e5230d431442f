import type { Logger } from '../model/logger.js'
import { plain } from './visible-text.js'

/**
 * Calls a function of the host application. It may throw, or return a promise that rejects: `onError` gets either, and
 * the caller continues. Returns what the function returns, undefined when it threw.
 */
export function callHost<Args extends readonly unknown[], Result>(
  callback: (...args: Args) => Result,
  args: Args,
  onError: (error: unknown) => void,
): Result | undefined {
  try {
    const result = callback(...args)
    if (isThenable(result)) Promise.resolve(result).catch(onError)
    return result
  } catch (error) {
    onError(error)
    return undefined
  }
}

/**
 * A logger that never throws and never rejects, whatever the host's logger does: what it cannot write is lost. Its messages are
 * escaped, because many quote what a player has chosen. The fields stay data.
 */
export function guardLogger(logger: Logger, reword = (message: string) => message): Logger {
  const guard = (level: keyof Logger) => (fields: object, message: string) => {
    callHost(
      (given: object, text: string) => logger[level](given, plain(reword(text))),
      [fields, message],
      () => undefined,
    )
  }
  return { debug: guard('debug'), info: guard('info'), warn: guard('warn'), error: guard('error') }
}

export function isThenable(value: unknown): boolean {
  return typeof (value as { then?: unknown } | null | undefined)?.then === 'function'
}
