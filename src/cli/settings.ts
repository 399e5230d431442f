import { ConfigError } from '../base/model/errors.js'
import { checkConfig, FILE_OPTIONS, type FileConfig } from '../data-directory/config-file.js'
import { requireConfig } from '../data-directory/data-directory.js'
import { idleVariables, readVariables, variableOf } from '../node/config/variables.js'
import type { CommandContext } from '../terminal/context.js'
import { parseHostAndPort } from './address.js'

/** The configuration with which a server runs: config.json, overridden by variables and then by flags. */
export interface Settings {
  readonly config: FileConfig
  /** By top-level key, the variable or flag that overrides the file. */
  readonly overrides: Readonly<Record<string, string>>
  /** What the operator should be told about the file and the variables. */
  readonly warnings: readonly string[]
}

/** Overrides are never written to the file. @throws ConfigError, DiskError */
export async function loadSettings(
  { environment, variables }: CommandContext,
  dataDir: string,
  flags: { readonly http?: string | undefined; readonly supervised?: boolean | undefined } = {},
): Promise<Settings> {
  const warnings = idleVariables(FILE_OPTIONS, variables, { isSupervised: flags.supervised })
  const config: Record<string, unknown> = {
    ...(await requireConfig(environment.disk, dataDir, (warning) => warnings.push(warning))),
  }
  const overrides: Record<string, string> = {}
  for (const [key, value] of Object.entries(readVariables(FILE_OPTIONS, variables))) {
    config[key] = value
    overrides[key] = variableOf(key)
  }
  if (flags.http !== undefined) {
    parseHostAndPort(flags.http, '--http')
    config.http = flags.http
    overrides.http = '--http'
  }
  try {
    return { config: checkConfig(dataDir, config), overrides, warnings }
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error
    throw new ConfigError(`${error.message} (with ${Object.values(overrides).join(', ')})`)
  }
}
