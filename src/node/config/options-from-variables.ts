import { ConfigError, InvalidArgumentError } from '../../base/model/errors.js'
import { createRealEnvironment } from '../../platform/real-environment.js'
import { allVariables } from '../../platform/variables.js'
import type { MeshNodeOptions } from './config.js'
import { optionsInFile } from './config-keys.js'
import { NODE_OPTIONS } from './node-options.js'
import { idleVariables, type OwnVariables, readVariables, type Variables, variableOf } from './variables.js'

/** The keys of config.json, and the options that the command line takes from its data directory instead. */
const OPTIONS = {
  ...NODE_OPTIONS,
  dataDir: { ...NODE_OPTIONS.dataDir, inFile: true },
  keyFile: { ...NODE_OPTIONS.keyFile, inFile: true },
} as const

/**
 * Reads the options for `MeshNode.start` from the `SILO_MESH_*` variables, such as `SILO_MESH_SERVER_ID` for `serverId`.
 * They have the same form as for the command line. A variable replaces the whole option in `defaults`, an empty one is
 * ignored, and a misspelt one causes a warning.
 *
 * The variables for logging and `SILO_MESH_HTTP` are ignored.
 * @param variables Default: `process.env`.
 * @throws ConfigError that names the variable
 */
export function optionsFromVariables(
  defaults: Partial<MeshNodeOptions> = {},
  variables: Readonly<Record<string, string | undefined>> = allVariables(),
): MeshNodeOptions {
  for (const given of [defaults, variables])
    if (typeof given !== 'object' || given === null)
      throw new InvalidArgumentError('optionsFromVariables: the defaults and the variables must be objects')
  return requireNames(readOptionVariables(defaults, variables))
}

/** As `optionsFromVariables`, but requires no option. @throws ConfigError */
export function readOptionVariables(
  defaults: Partial<MeshNodeOptions>,
  variables: Variables,
  own: OwnVariables = {},
): Partial<MeshNodeOptions> {
  // The game passes this one to `serveAdmin` itself.
  const { SILO_MESH_HTTP: _, ...others } = variables
  for (const warning of idleVariables(OPTIONS, others, own)) {
    if (defaults.logger) defaults.logger.warn({}, warning)
    else (defaults.environment ?? createRealEnvironment()).warn?.(warning)
  }
  const read: Partial<MeshNodeOptions> = optionsInFile(OPTIONS, readVariables(OPTIONS, others))
  const options = { ...defaults, ...read }
  // A node refuses to have both.
  if (read.secretFile !== undefined) delete options.secret
  return options
}

/** @throws ConfigError */
export function requireNames(options: Partial<MeshNodeOptions>): MeshNodeOptions {
  const required = ['clusterId', 'serverId', ...(options.secret ? [] : (['secretFile'] as const))] as const
  const missing = required.filter((name) => options[name] === undefined)
  if (missing.length > 0)
    throw new ConfigError(
      `set ${missing.map(variableOf).join(', ')}, or give a default for ${missing.join(', ')}`,
    )
  return options as MeshNodeOptions
}
