import { readFileSync } from 'node:fs'
import { ConfigError } from '../../base/model/errors.js'

/** Replaces the paths of the certificates and the key that a URL names with their contents. @throws ConfigError */
export function readTlsFiles(paths: Readonly<Record<string, string>>, what: string): Record<string, string> {
  try {
    return Object.fromEntries(Object.entries(paths).map(([name, path]) => [name, readFileSync(path, 'utf8')]))
  } catch (error) {
    throw new ConfigError(
      `${what}: the URL names a file for TLS that cannot be read: ${(error as Error).message}`,
    )
  }
}
