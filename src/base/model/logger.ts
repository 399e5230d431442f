/**
 * The interface through which the node logs. It matches pino's, so a pino logger or a console-like object can be
 * passed as it is.
 */
export interface Logger {
  /** Details for a developer. */
  debug(fields: object, message: string): void
  /** Normal events: a start, a new leader, a link. */
  info(fields: object, message: string): void
  /** A problem that deserves attention, although the node has handled it. */
  warn(fields: object, message: string): void
  /** Something failed or is defective. */
  error(fields: object, message: string): void
}

export const silentLogger: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
}
