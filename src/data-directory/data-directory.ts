import { join, resolve } from 'node:path'
import { ConfigError, DiskError } from '../base/model/errors.js'
import { UsageError } from '../base/model/program-errors.js'
import type { Disk } from '../base/ports/environment.js'
import { requireFinishedRestore } from '../node/lifecycle/restored-directory.js'
import type { CommandContext } from '../terminal/context.js'
import { CONFIG_NAME, type FileConfig, loadConfig, readConfigFile } from './config-file.js'

/** Where `init` and `join <token>` put a server that names no place of its own. */
export const DATA_ROOT = 'data'
export const DATA_DIR_VARIABLE = 'SILO_MESH_DATA_DIR'

export function homeOf(serverId: string, given: string | undefined, context: CommandContext): string {
  return given ?? nonEmpty(context.variables[DATA_DIR_VARIABLE]) ?? `${DATA_ROOT}/${serverId}`
}

/**
 * The data directory that a command means. It is the one given, or SILO_MESH_DATA_DIR, or the nearest one.
 * @throws UsageError when there is none or more than one
 */
export async function findDataDir(given: string | undefined, context: CommandContext): Promise<string> {
  const { disk } = context.environment
  const named = given ?? nonEmpty(context.variables[DATA_DIR_VARIABLE])
  if (named !== undefined) return named
  const [only, ...others] = await nearest(disk)
  if (only === undefined) {
    throw new UsageError(
      'no data directory here or above: give --data-dir, or found a mesh with `silo-mesh init --cluster <name> --server <name>`, or enter one with ' +
        '`silo-mesh join - --server <name>`',
    )
  }
  if (others.length > 0)
    throw new UsageError(`which server? Give one of --data-dir ${[only, ...others].join(', ')}`)
  return only
}

/** From the current directory upward: the first that is a data directory, or those in its `data`. */
async function nearest(disk: Disk): Promise<string[]> {
  for (let directory = '.'; ; directory = join(directory, '..')) {
    if (await hasConfig(disk, directory)) return [directory]
    const root = join(directory, DATA_ROOT)
    const found: string[] = []
    for (const name of await list(disk, root))
      if (await hasConfig(disk, join(root, name))) found.push(join(root, name))
    if (found.length > 0 || resolve(directory) === resolve(directory, '..')) return found
  }
}

/** @throws ConfigError when the directory has no config file or a wrong one */
export async function requireConfig(
  disk: Disk,
  dataDir: string,
  warn?: (warning: string) => void,
): Promise<FileConfig> {
  const config = await loadConfig(disk, dataDir, warn)
  if (config) return config
  await requireFinishedRestore(disk, dataDir)
  throw new ConfigError(
    `${dataDir} has no ${CONFIG_NAME}: found a mesh there with \`silo-mesh init --cluster <name> --server <name>\`, or enter one with ` +
      '`silo-mesh join - --server <name>`. If a game embeds this server, start the game instead',
  )
}

/** Whether a server has run on the directory without a config file. */
export async function isEmbedded(disk: Disk, dataDir: string): Promise<boolean> {
  const names = await list(disk, dataDir)
  return names.includes('server.key') && !names.includes(CONFIG_NAME)
}

/** Checks the content as well as the name, because other programs also use config.json. */
async function hasConfig(disk: Disk, directory: string): Promise<boolean> {
  const names = await list(disk, directory)
  // An embedded node has no config file.
  if (names.includes('server.key') && names.some((name) => name.startsWith('control.'))) return true
  if (!names.includes(CONFIG_NAME)) return false
  const text = (await readConfigFile(disk, directory).catch(() => undefined))?.text
  // An unreadable file in or below this directory counts as a match, so that loading it reports the error.
  return text === undefined ? !directory.startsWith('..') : text.includes('"cluster_id"')
}

/** Lists a directory, or returns nothing if it is missing or unreadable. */
async function list(disk: Disk, directory: string): Promise<string[]> {
  try {
    return await disk.list(directory)
  } catch (error) {
    if (error instanceof DiskError) return []
    throw error
  }
}

function nonEmpty(text: string | undefined): string | undefined {
  return text === '' ? undefined : text
}
