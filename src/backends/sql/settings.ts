import { ConfigError } from '../../base/model/errors.js'
import type { BackendConnectOptions } from '../../base/ports/backend.js'

/** Names of tables have up to 63 characters. @throws ConfigError */
export function checkPrefix(prefix = 'silo'): void {
  if (!/^[\w.-]{1,40}$/.test(prefix))
    throw new ConfigError('prefix: 1 to 40 of a-z A-Z 0-9 _ . - expected, for the names of tables')
}

/** Where a server of a database is, and how to reach it. */
export interface SqlPlace extends BackendConnectOptions {
  readonly url: string
  readonly password: string | undefined
  readonly prefix: string
  /** Options of the driver. */
  readonly driver: Readonly<Record<string, unknown>>
}

/** A user or database that is limited to fewer connections than this has none to spare, so a session takes only one. */
export const FEW_CONNECTIONS = 32
