/**
 * A data directory has the name of its mesh in a file of its own. Unlike a record in the journal, that can be read before anything is
 * written, outlasts a retirement, and lets an operator change the name without a tool, which a jar would lack.
 */
import { checkClusterId } from '../../base/model/checks.js'
import { ConfigError, InvalidArgumentError } from '../../base/model/errors.js'
import type { Disk } from '../../base/ports/environment.js'
import { shellWord } from '../../base/util/shell-word.js'
import { readTextFile, writeTextFile } from '../../base/util/text-file.js'

const CLUSTER_FILE = 'cluster-id'
const MAX_FILE_BYTES = 4096

/** The shell command that makes a directory one of this mesh. */
export function namingCommand(directory: string, clusterId: string): string {
  return `echo ${shellWord(clusterId)} > ${shellWord(`${directory}/${CLUSTER_FILE}`)}`
}

/**
 * Refuses a directory of another mesh. Returns whether the directory names a mesh, which a new one and one of 1.0.0 do not.
 * @throws ConfigError, DiskError
 */
export async function checkClusterFile(disk: Disk, directory: string, clusterId: string): Promise<boolean> {
  const path = `${directory}/${CLUSTER_FILE}`
  const recorded = (await readTextFile(disk, path, MAX_FILE_BYTES))?.trim()
  if (recorded === undefined) return false
  if (recorded === clusterId) return true
  const command = namingCommand(directory, clusterId)
  if (!isClusterId(recorded))
    throw new ConfigError(
      `${path} must hold the name of this directory's mesh, and nothing else. If that mesh is ${clusterId}, run \`${command}\``,
    )
  throw new ConfigError(
    `${directory} holds the data of the mesh ${recorded}, and would carry its items into ${clusterId}. ` +
      `Start it with the settings of ${recorded}, or give ${clusterId} an empty directory. ` +
      `Only if both names mean the same mesh, as after a typing error or a renaming, run \`${command}\``,
  )
}

/** @throws DiskError */
export function writeClusterFile(disk: Disk, directory: string, clusterId: string): Promise<void> {
  return writeTextFile(disk, { directory, name: CLUSTER_FILE }, `${clusterId}\n`)
}

function isClusterId(text: string): boolean {
  try {
    checkClusterId(text)
    return true
  } catch (error) {
    if (error instanceof InvalidArgumentError) return false
    throw error
  }
}
