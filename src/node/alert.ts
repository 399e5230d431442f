import { type Logger, silentLogger } from '../base/model/logger.js'
import type { Environment } from '../base/ports/environment.js'

export type Alert = (fields: Parameters<Logger['warn']>[0], message: string) => void

/** Reports what an operator must learn even if the program has configured no logger. */
export function alertOf(logger: Logger, environment: Pick<Environment, 'warn'>): Alert {
  return (fields, message) =>
    logger === silentLogger ? environment.warn?.(message) : logger.warn(fields, message)
}
