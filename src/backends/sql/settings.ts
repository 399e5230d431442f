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

/**
 * The URL with the password in it.
 * @param where the driver looks for it: in its usual place, or among the parameters, which a URL without a host has, too
 * @throws ConfigError that does not show the URL
 */
export function urlWith({ url, password }: SqlPlace, where: 'password' | 'parameter'): string {
  if (!URL.canParse(url)) throw new ConfigError('the URL of the database cannot be read')
  if (password === undefined) return url
  const parsed = new URL(url)
  if (where === 'password') parsed.password = encodeURIComponent(password)
  else parsed.searchParams.set('password', password)
  return parsed.href
}
