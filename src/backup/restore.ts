import { AbortedError } from '../base/model/errors.js'
import { RefusedError, UsageError } from '../base/model/program-errors.js'
import type { Disk, Environment } from '../base/ports/environment.js'
import { copyFiles } from '../base/util/copy-files.js'
import { removeIfThere, writeTextFile } from '../base/util/text-file.js'
import { CONFIG_NAME } from '../data-directory/config-file.js'
import { homeOf } from '../data-directory/data-directory.js'
import { writeClusterFile } from '../durable/commit/cluster-file.js'
import { ORIGINAL_GONE_FILE, RESTORED_FILE } from '../durable/commit/copied-directory.js'
import { restoreAccess } from '../node/access/restore.js'
import { RESTORED_SAVES } from '../node/health/advice.js'
import { RESTORED_ALONE_NAME, UNFINISHED_RESTORE_NAME } from '../node/lifecycle/restored-directory.js'
import { emptyDirectory } from '../platform/temporary-directory.js'
import { confirm, isAffirmed } from '../terminal/confirm.js'
import type { CommandContext } from '../terminal/context.js'
import { plain } from '../terminal/visible.js'
import { requireEmpty } from './create.js'
import { type Manifest, readIntactBackup } from './manifest.js'
import { withBackupNode } from './offline-node.js'
import { recoverMesh } from './recover-mesh.js'
import { filesOfRehearsal, markRehearsal, writeRehearsalConfig } from './rehearsal.js'
import { SavesRestore } from './restore-saves.js'
import { requireIntactSaves } from './saves-checksums.js'

const PROBE_MS = 2_000
const UNFINISHED_NOTE =
  'Do not remove this file alone, which could double items. Empty the directory, and repeat the restore.\n'

const ALONE_NOTE =
  'This server takes no players until a Raft group or a backend has shown that its mesh goes on. It then removes this file.\n'

export const SAVES_NEED_ONE_MOMENT =
  '--saves goes with one backup and with --whole-mesh or --rehearsal, but not with --keep or --server, because the saves match only the mesh of their own backup'

export interface RestoreOptions {
  readonly dataDir?: string
  readonly wholeMesh?: boolean
  /** With `wholeMesh`: the servers that will be restored from their own backups, and so are not retired. */
  readonly keep?: readonly string[]
  /** Restores the whole mesh beside the live one, which it can never reach. */
  readonly rehearsal?: boolean
  /** The empty databases and folders that get the backup's saves, in the order of its places. */
  readonly saves?: readonly string[]
  /** Without `wholeMesh`: another backup recovers the group, and keeps this server. */
  readonly isKept?: boolean
  readonly yes?: boolean
}

export interface Restored {
  readonly manifest: Manifest
  readonly dataDir: string
  readonly retired: readonly string[]
  /** The servers that come back from their own backups. */
  readonly kept: readonly string[]
  /** Whether the mesh has saves that it refuses until an operator accepts them. */
  readonly needsAcceptance: boolean
  /** Whether the items stay with the original until an operator runs `reclaim`. */
  readonly needsReclaim: boolean
}

/**
 * Restores a backup into an empty directory. A single server then starts as a copy: it writes as a new replica, which is
 * safe even if it cannot reach the peers that know what it has forgotten.
 */
export async function restoreBackup(
  context: CommandContext,
  backup: string,
  options: RestoreOptions,
): Promise<Restored> {
  const { environment } = context
  const { disk } = environment
  if (options.keep && !options.wholeMesh) throw new UsageError('--keep goes with --whole-mesh')
  const { rehearsal = false, wholeMesh = rehearsal } = options
  if (rehearsal && (options.keep || options.dataDir === undefined))
    throw new UsageError('--rehearsal needs a --data-dir of its own, and does not go with --keep')
  const { saves: targets = [] } = options
  if (targets.length > 0 && (!wholeMesh || options.keep)) throw new UsageError(SAVES_NEED_ONE_MOMENT)
  const manifest = await readIntactBackup(disk, backup)
  const files = wholeMesh ? await requireIntactSaves(disk, backup, manifest) : []
  const dataDir = homeOf(manifest.server_id, options.dataDir, context)
  await requireEmpty(disk, dataDir, 'move it aside, or give another --data-dir')
  const saves = new SavesRestore(context, {
    backup,
    manifest,
    files,
    targets,
    dataDir,
    isRehearsal: rehearsal,
  })
  await saves.check()
  const survey = await surveyBackup(environment, backup, manifest)
  const rejoinsGroup = !wholeMesh && (options.isKept || hasGroupToRejoin(survey, manifest))
  const isOriginalGone = !wholeMesh && (await askAboutOriginal(context, survey, manifest, options))
  const loss = wholeMesh ? await confirmLoss(context, survey, manifest, options) : undefined
  const retired = loss?.retired ?? []
  let needsAcceptance = false
  await disk.makeDirectory(dataDir)
  const interruption = context.interruption()
  const stopIfInterrupted = () => {
    if (interruption.signal.aborted) throw new AbortedError('the restore was interrupted')
  }
  try {
    await writeTextFile(disk, { directory: dataDir, name: UNFINISHED_RESTORE_NAME }, UNFINISHED_NOTE)
    const identities = await saves.run()
    // The config file goes last, so that `up` of a version that ignores the mark cannot start either.
    const names = manifest.files.map(({ name }) => name)
    const copy = (some: readonly string[]) => copyFiles(disk, backup, dataDir, some)
    if (rehearsal) await markRehearsal(environment, dataDir)
    if (rejoinsGroup) await writeTextFile(disk, { directory: dataDir, name: RESTORED_ALONE_NAME }, ALONE_NOTE)
    if (!wholeMesh) await writeTextFile(disk, { directory: dataDir, name: RESTORED_FILE }, '\n')
    if (isOriginalGone) await writeTextFile(disk, { directory: dataDir, name: ORIGINAL_GONE_FILE }, '\n')
    await copy(rehearsal ? filesOfRehearsal(names) : names.filter((name) => name !== CONFIG_NAME))
    // A backup of 1.0.0 names its mesh only in the manifest.
    await writeClusterFile(disk, dataDir, manifest.cluster_id)
    stopIfInterrupted()
    const isConsistent = targets.length > 0 && manifest.saves?.consistent === true
    if (wholeMesh)
      needsAcceptance = await recoverMesh(environment, dataDir, manifest, retired, !options.keep?.length, {
        backend: loss?.backend,
        identities,
        isConsistent,
      })
    stopIfInterrupted()
    if (rehearsal) await writeRehearsalConfig(environment, backup, dataDir)
    else await copy(names.filter((name) => name === CONFIG_NAME))
  } catch (error) {
    await saves.undo()
    await emptyDirectory(dataDir, ['lost+found', UNFINISHED_RESTORE_NAME])
    await removeMark(disk, dataDir)
    throw error
  } finally {
    interruption.release()
  }
  await removeMark(disk, dataDir)
  const needsReclaim = !wholeMesh && !isOriginalGone
  return { manifest, dataDir, retired, kept: options.keep ?? [], needsAcceptance, needsReclaim }
}

/** No power cut may keep the mark's removal and lose an earlier change of the directory. */
async function removeMark(disk: Disk, dataDir: string): Promise<void> {
  await disk.syncDirectory(dataDir)
  await removeIfThere(disk, `${dataDir}/${UNFINISHED_RESTORE_NAME}`)
  await disk.syncDirectory(dataDir)
}

/** The members that a backup knows, the place of its strong keys, and the end of its Raft log if it has one. */
export function surveyBackup(environment: Environment, backup: string, manifest: Manifest) {
  return withBackupNode(environment, backup, manifest, async (node) => {
    const { config, directory, durableState, view } = restoreAccess(node)
    const { raftDisk } = durableState
    raftDisk.resumeFormer()
    // The config file of a stopped server may still name a backend from which the keys have moved.
    const { place } = node.home.view()
    const usesBackend = place !== 'mesh' || (raftDisk.belongsTo === '' && manifest.uses_backend === true)
    const hasGroup = !config.disposable && !usesBackend && raftDisk.belongsTo !== ''
    return {
      members: node.members.list(),
      // A disposable server can neither recover a group nor be counted on to return.
      hasLastingPeer: view.otherServers().some((server) => !view.isDisposable(server)),
      publicKey: directory.get(manifest.server_id)?.publicKey,
      log: hasGroup ? raftDisk.stamp : undefined,
      isDisposable: config.disposable,
      // Only keys that have moved record the name of their backend.
      backend: usesBackend ? (place === 'mesh' ? 'offline' : place) : undefined,
      hasSaves: node.saves.stores.memory.recorded.length > 0,
    }
  })
}

type Survey = Awaited<ReturnType<typeof surveyBackup>>

/**
 * Returns whether the server's original directory is gone for good. One that is only cut off would go on spending the same items, so
 * no answer counts as no. A script is not asked, because its standard input may stay open for ever.
 * @throws RefusedError if the original answers although it is said to be gone, and as `confirmPeers`
 */
async function askAboutOriginal(
  context: CommandContext,
  survey: Survey,
  manifest: Manifest,
  { isKept, yes }: RestoreOptions,
): Promise<boolean> {
  const { address = '', server_id: name } = manifest
  const isRunning = () => isAnswering(context.environment, address, survey.publicKey)
  const lacksPeers = !isKept && lacksPeersForSaves(survey, manifest)
  if (lacksPeers) await confirmPeers(context, manifest, yes)
  if (yes || isKept || lacksPeers) {
    if (!(await isRunning())) return true
    throw new RefusedError(
      `${name} still runs at ${address}, and both would spend the same items. Stop it first, or use --rehearsal to restore beside it`,
    )
  }
  if (!(context.stderr.isTTY && context.stdin.isTTY) || (await isRunning())) return false
  const question = `Has the process of ${plain(name)} ended, and will its former data directory never run again?`
  return isAffirmed(context, question)
}

function mayHaveSaves({ hasSaves }: Survey, manifest: Manifest): boolean {
  return hasSaves || manifest.saves !== undefined || manifest.saves_left_out !== undefined
}

/** Whether the logins of a server that is restored alone have to wait for the strong keys of its mesh, which a Raft group or a backend has. */
function hasGroupToRejoin(survey: Survey, manifest: Manifest): boolean {
  if (survey.backend !== undefined) return mayHaveSaves(survey, manifest)
  return survey.log !== undefined && (survey.hasLastingPeer || mayHaveSaves(survey, manifest))
}

/** A server that is restored alone learns from its peers what the saves have seen since. A backend that has survived serves as well. */
function lacksPeersForSaves(survey: Survey, manifest: Manifest): boolean {
  return survey.backend === undefined && !survey.hasLastingPeer && mayHaveSaves(survey, manifest)
}

/** A command can read only one answer, so this question covers the original too. @throws RefusedError */
function confirmPeers(context: CommandContext, manifest: Manifest, yes: boolean | undefined): Promise<void> {
  const name = plain(manifest.server_id)
  context.stderr.write(
    `${name} was the only lasting server of its mesh, and without --whole-mesh it gets no saves back. Unless a peer has its later writes, the items that players have withdrawn since ${manifest.made_at} will exist twice. Restore it with --whole-mesh and --saves instead.\n`,
  )
  const question = `Has another lasting server joined since, does that still run, and has ${name} ended for good?`
  return confirm(context, question, yes)
}

/** Returns the servers to retire, and the backend that holds the strong keys. @throws RefusedError if one of the mesh still answers, or the operator declines */
async function confirmLoss(
  context: CommandContext,
  { backend, isDisposable, members, log, publicKey }: Survey,
  manifest: Manifest,
  { keep = [], rehearsal, saves, yes }: RestoreOptions,
): Promise<{ retired: string[]; backend?: string | undefined }> {
  const { environment, stderr } = context
  if (isDisposable)
    throw new RefusedError(
      `${manifest.server_id} is disposable, and cannot carry a mesh on. Restore the whole mesh from the backup of a lasting server`,
    )
  if (backend !== undefined && rehearsal)
    throw new UsageError(
      'this backup has no Raft group, and a rehearsal must not use the backend that holds its strong keys',
    )
  if (backend !== undefined)
    stderr.write(
      'The restored mesh needs an empty backend. If the former one still has its data, the mesh is not lost: restore without --whole-mesh.\n',
    )
  else if (!log)
    stderr.write(
      `${plain(manifest.server_id)} was in no Raft group when this backup was made, so the restore founds one, without anchors, capacities or transfers.\n`,
    )
  const others = members.filter(({ self }) => !self)
  if (rehearsal) return { retired: others.map(({ serverId }) => serverId) }
  // On a spare machine, a server of another mesh may have the same loopback address.
  if (await isAnswering(environment, manifest.address ?? '', publicKey))
    throw new RefusedError(
      `a server answers at ${manifest.address}, the address of ${manifest.server_id} itself, so the mesh is not lost. Stop all of its servers first, or use --rehearsal to restore beside them`,
    )
  const answers = await Promise.all(others.map(({ address }) => isAnswering(environment, address)))
  const alive = others.find((_, index) => answers[index])
  if (alive && keep.includes(alive.serverId))
    throw new RefusedError(
      `a server answers at ${alive.address}, the address of ${alive.serverId}. If it was restored a moment ago, stop it until this restore is done. Otherwise the mesh is not lost: restore without --whole-mesh`,
    )
  if (alive)
    throw new RefusedError(
      `a server answers at ${alive.address}, the address of ${alive.serverId}, so the mesh is not lost: restore without --whole-mesh. To take the whole mesh back to this backup, stop all of its servers first`,
    )
  const unknown = keep.find((name) => !others.some(({ serverId }) => serverId === name))
  if (unknown !== undefined)
    throw new UsageError(`--keep ${unknown}: the backup knows no other server of that name`)
  const names = others.map(({ serverId }) => serverId).filter((name) => !keep.includes(name))
  const lost = manifest.worlds_elsewhere.filter(
    (world) => !others.some(({ serverId, worlds }) => keep.includes(serverId) && worlds.includes(world)),
  )
  if (lost.length > 0)
    stderr.write(
      `The worlds ${plain(lost.join(', '))} are lost, unless you --keep a server that hosts them and restore its backup too.\n`,
    )
  const hasSaves = manifest.saves !== undefined && keep.length === 0
  const consequence = hasSaves
    ? `The saves ${saves ? 'go' : 'must go'} back to the dump in this backup too`
    : 'Items that players have withdrawn since then exist twice'
  stderr.write(
    `The mesh ${manifest.cluster_id} goes back to ${manifest.made_at}${keep.length > 0 ? ', or to a later backup of a kept server' : ''}. ${consequence}.\n` +
      `${manifest.server_id} reclaims the items of the servers that are retired: ${names.join(', ') || 'none'}.\n`,
  )
  if (names.length > 0 && !hasSaves)
    stderr.write(
      'If you have backups of those, give them all to this one command instead. A second restore with --whole-mesh makes a second mesh with the same items, which refuses links with this one.\n',
    )
  if (keep.length > 0)
    stderr.write(
      `The backups of ${plain(keep.join(', '))} add the deposits and withdrawals that they hold. Anchors, capacities and transfers come from this backup alone.\n`,
    )
  if (!(saves && manifest.saves?.consistent))
    stderr.write(`Note that ${RESTORED_SAVES.message}. Once the server runs, ${RESTORED_SAVES.remedy}\n`)
  await confirm(context, 'Are all servers of this mesh gone for good?', yes)
  return { retired: names, backend }
}

async function isAnswering(
  { network, random }: Environment,
  address: string,
  publicKey?: Uint8Array,
): Promise<boolean> {
  if (address === '') return false
  try {
    const keyPair = network.keyPair(random.bytes(32))
    const channel = await network.dial({ address, keyPair, handshakeTimeoutMs: PROBE_MS })
    channel.setHandler({ message: () => undefined, drain: () => undefined, closed: () => undefined })
    channel.close('probe')
    return publicKey === undefined || Buffer.from(publicKey).equals(channel.remotePublicKey)
  } catch {
    return false
  }
}
