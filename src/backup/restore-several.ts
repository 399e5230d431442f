import { RefusedError, UsageError } from '../base/model/program-errors.js'
import { homeOf } from '../data-directory/data-directory.js'
import type { CommandContext } from '../terminal/context.js'
import { plain } from '../terminal/visible.js'
import { requireEmpty } from './create.js'
import { type Manifest, readIntactBackup } from './manifest.js'
import {
  type Restored,
  type RestoreOptions,
  restoreBackup,
  SAVES_NEED_ONE_MOMENT,
  surveyBackup,
} from './restore.js'

const ONE_BY_ONE =
  'Restore it alone with --whole-mesh, and with --keep for each other server. Restore those without --whole-mesh'

export interface RestoreSeveralOptions extends RestoreOptions {
  /** The one server to restore on this machine. Without it, all are restored. */
  readonly server?: string
}

interface LogEnd {
  readonly epoch: number
  readonly lastTerm: number
  readonly lastIndex: number
}

interface Backup {
  readonly path: string
  readonly manifest: Manifest
}

/**
 * Restores a lost mesh from one backup of each server that comes back. The backup with the latest Raft log recovers the
 * group, and the others become copies that join it. The choice depends on the backups alone, so every machine that is
 * given the same ones makes the same choice.
 */
export async function* restoreSeveral(
  context: CommandContext,
  paths: readonly string[],
  { dataDir, keep = [], saves, server, wholeMesh, yes = false }: RestoreSeveralOptions,
): AsyncGenerator<Restored & { readonly hasGroup: boolean }> {
  if (saves) throw new UsageError(SAVES_NEED_ONE_MOMENT)
  if (!wholeMesh) throw new UsageError('several backups, and --server, go with --whole-mesh')
  const backups = await readBackups(context, paths)
  const first = await withLatestLog(context, backups)
  const others = backups.filter((backup) => backup !== first)
  const here = [first, ...others].filter((backup) => server === undefined || nameOf(backup) === server)
  if (here.length === 0) throw new UsageError(`--server ${server}: none of these backups is of that server`)
  const directoryOf = (backup: Backup) => homeOf(nameOf(backup), dataDir, context)
  if (new Set(here.map(directoryOf)).size < here.length)
    throw new UsageError('a data directory holds one server: name it with --server')
  for (const backup of here)
    await requireEmpty(context.environment.disk, directoryOf(backup), 'move it aside, or use --server')
  context.stderr.write(
    `The backup of ${plain(nameOf(first))} has the latest Raft log, so that server recovers the group.\n`,
  )
  const kept = new Set([...keep, ...others.map(nameOf)])
  kept.delete(nameOf(first))
  for (const backup of here) {
    const hasGroup = backup === first
    // The others rejoin the server that recovers the group, even if their backups know no peer.
    const recovery = hasGroup ? { wholeMesh, keep: [...kept], yes } : { isKept: true }
    const options = { dataDir: directoryOf(backup), ...recovery }
    yield { ...(await restoreBackup(context, backup.path, options)), hasGroup }
  }
}

const nameOf = ({ manifest }: Backup): string => manifest.server_id

/** Returns the backups in the order of their servers' names. @throws RefusedError unless they fit together */
async function readBackups({ environment }: CommandContext, paths: readonly string[]): Promise<Backup[]> {
  const backups: Backup[] = []
  for (const path of paths) {
    const manifest = await readIntactBackup(environment.disk, path)
    for (const other of backups) {
      if (other.manifest.cluster_id !== manifest.cluster_id)
        throw new RefusedError(`${other.path} and ${path} are backups of different meshes: leave one out`)
      if (nameOf(other) === manifest.server_id)
        throw new RefusedError(
          `${other.path} and ${path} are both backups of ${manifest.server_id}: give only the newer one`,
        )
    }
    backups.push({ path, manifest })
  }
  return backups.sort((left, right) => (nameOf(left) < nameOf(right) ? -1 : 1))
}

/** The time of a backup does not decide, because its server may have been stopped or cut off long before. */
async function withLatestLog({ environment }: CommandContext, backups: readonly Backup[]): Promise<Backup> {
  let latest: { backup: Backup; log: LogEnd; members: string[] } | undefined
  for (const backup of backups) {
    const { log, members } = await surveyBackup(environment, backup.path, backup.manifest)
    if (log && (!latest || isLater(log, latest.log)))
      latest = { backup, log, members: members.map(({ serverId }) => serverId) }
  }
  if (!latest)
    throw new UsageError(`none of these backups has a Raft group to recover. Choose one. ${ONE_BY_ONE}`)
  const { backup, members } = latest
  const stranger = backups.find((other) => !members.includes(nameOf(other)))
  if (stranger)
    throw new RefusedError(
      `${nameOf(stranger)} is no member of the mesh in ${backup.path}, which has the latest Raft log: leave out ${stranger.path}`,
    )
  return backup
}

function isLater(log: LogEnd, than: LogEnd): boolean {
  return (log.epoch - than.epoch || log.lastTerm - than.lastTerm || log.lastIndex - than.lastIndex) > 0
}
