import { ConfigError } from '../../base/model/errors.js'
import type { BackendConnectOptions } from '../../base/ports/backend.js'

/** Loads a module that needs packages which only some applications install. @throws ConfigError without one of them */
export async function loading<Module>(
  packages: readonly string[],
  load: () => Promise<Module>,
): Promise<Module> {
  try {
    return await load()
  } catch (error) {
    if ((error as { code?: unknown }).code !== 'ERR_MODULE_NOT_FOUND') throw error
    const names = packages.join(' ')
    throw new ConfigError(`this backend needs other packages: npm install ${names}`, { cause: error })
  }
}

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
