import { ConfigError, FileNotFoundError } from '../../base/model/errors.js'
import type { Disk, Environment } from '../../base/ports/environment.js'
import { removeIfThere } from '../../base/util/text-file.js'
import type { StoreFreshness } from '../../consensus/group/store-freshness.js'
import type { CheckedOptions } from '../config/config.js'
import { isolateRehearsal, REHEARSAL_KEY_NAME } from './rehearsal.js'

/** A restore writes this file before any other, and removes it as its last step. */
export const UNFINISHED_RESTORE_NAME = 'restore-unfinished'

/** Marks a server that was restored without its mesh, until its copy of the strong keys is current. */
export const RESTORED_ALONE_NAME = 'restored-alone'

export const REJOINING_REMEDY =
  'Start a server that was not restored, or the backend that has the data. If all those are lost, stop this server, empty its ' +
  'directory, and repeat `backup restore` with --whole-mesh.'

const ofRestores = new WeakSet<Environment>()

/** Lets the node that gets this environment start on an unfinished restore. No option does, so that no game can. */
export function forRestore(environment: Environment): Environment {
  ofRestores.add(environment)
  return environment
}

/**
 * Obeys the marks that a restore has left in the data directory, and returns the options to start with.
 * @throws ConfigError, DiskError
 */
export async function heedRestore(
  options: CheckedOptions,
  environment: Environment,
): Promise<CheckedOptions> {
  const { dataDir } = options
  if (dataDir === undefined) return options
  const names = await namesIn(environment.disk, dataDir)
  if (names.includes(UNFINISHED_RESTORE_NAME) && !ofRestores.has(environment)) throw unfinished(dataDir)
  const isRestoredAlone = names.includes(RESTORED_ALONE_NAME)
  // Its mesh has had a group. A new one would know nothing of the restore, and pass for the one to rejoin.
  const marked = isRestoredAlone ? { ...options, isRestoredAlone, found: false } : options
  if (isRestoredAlone && options.recoverRaft)
    throw new ConfigError(
      `${dataDir} was restored from a backup, and a group recovered from it would not know that newer saves double items. Recover on a server that was not restored. If there is none, make a new backup of each server, and restore those with --whole-mesh`,
    )
  return names.includes(REHEARSAL_KEY_NAME) ? isolateRehearsal(marked, environment.disk) : marked
}

/**
 * Returns a function that says whether a restored server has yet to meet its Raft group. Only a member can tell it whether the whole mesh
 * has gone back too, so that some saves are newer than the storages (invariant F13).
 */
export function watchRejoining(
  { dataDir, isRestoredAlone, logger }: Pick<CheckedOptions, 'dataDir' | 'isRestoredAlone' | 'logger'>,
  disk: Disk,
  freshness: Pick<StoreFreshness, 'isCurrent' | 'listen' | 'secure'>,
  hasMetMember: () => boolean,
): () => boolean {
  if (!isRestoredAlone) return () => false
  logger.warn(
    {},
    "this server was restored from a backup, and admits no login until it has met a server that was not, or a backend that has the mesh's data. If those are lost too, restore with --whole-mesh",
  )
  let isRejoining = true
  freshness.listen(() => {
    if (!freshness.isCurrent) return
    isRejoining = false
    freshness
      .secure()
      .then(() => removeIfThere(disk, `${dataDir}/${RESTORED_ALONE_NAME}`))
      .catch((error: unknown) =>
        logger.warn({ error }, 'logins will wait for the Raft group after the next start too'),
      )
  })
  // The group may have no majority without the vote that the restore has cost.
  return () => isRejoining && !hasMetMember()
}

/** @throws ConfigError, DiskError */
export async function requireFinishedRestore(disk: Disk, dataDir: string): Promise<void> {
  if ((await namesIn(disk, dataDir)).includes(UNFINISHED_RESTORE_NAME)) throw unfinished(dataDir)
}

/** Until its restore has ended, a directory may lack files, or hold a member of the former mesh. */
function unfinished(dataDir: string): ConfigError {
  return new ConfigError(
    `the restore into ${dataDir} has not finished, and a server on it could double items. Unless the restore is still running, empty this directory and the places that it got with --saves, and repeat it`,
  )
}

function namesIn(disk: Disk, directory: string): Promise<string[]> {
  return disk.list(directory).catch((error: unknown) => {
    if (error instanceof FileNotFoundError) return []
    throw error
  })
}
