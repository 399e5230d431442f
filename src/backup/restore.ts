import { AbortedError, NoQuorumError } from '../base/model/errors.js'
import { RefusedError, UsageError } from '../base/model/program-errors.js'
import type { Disk, Environment } from '../base/ports/environment.js'
import { copyFiles } from '../base/util/copy-files.js'
import { holdsWithin } from '../base/util/deadline.js'
import { removeIfThere, writeTextFile } from '../base/util/text-file.js'
import { CONFIG_NAME } from '../data-directory/config-file.js'
import { homeOf } from '../data-directory/data-directory.js'
import { MAX_RETIRED_AT_ONCE } from '../mesh/membership/retire.js'
import { recordEmptyGroup, restoreAccess } from '../node/access/restore.js'
import { RESTORED_SAVES } from '../node/health/advice.js'
import { RESTORED_ALONE_NAME, UNFINISHED_RESTORE_NAME } from '../node/lifecycle/restored-directory.js'
import { emptyDirectory } from '../platform/temporary-directory.js'
import { confirm } from '../terminal/confirm.js'
import type { CommandContext } from '../terminal/context.js'
import { plain } from '../terminal/visible.js'
import { requireEmpty } from './create.js'
import { type Manifest, readIntactBackup } from './manifest.js'
import { startOffline, withBackupNode } from './offline-node.js'
import { filesOfRehearsal, markRehearsal, writeRehearsalConfig } from './rehearsal.js'
import { type NewIdentity, SavesRestore } from './restore-saves.js'
import { requireIntactSaves } from './saves-checksums.js'

/** Several times what taking over a cell needs. */
const TAKEOVER_MS_A_CELL = 1
const RECOVERY_MS = 300_000
const PROBE_MS = 2_000
const UNFINISHED_NOTE =
  'Do not remove this file alone, which could double items. Empty the directory, and repeat the restore.\n'

const ALONE_NOTE =
  'This server takes no players until it has met a member of its Raft group. It removes this file once it has rejoined that group.\n'

export const WITHOUT_GROUP =
  'Restore it without --whole-mesh, start it, and run `silo-mesh reclaim` and `silo-mesh members retire <server>`'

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
  /** Whether the mesh has saves that it refuses until an operator accepts them. */
  readonly needsAcceptance: boolean
}

/** The saves that a restore has brought back. */
interface RestoredSaves {
  readonly identities: readonly NewIdentity[]
  readonly isConsistent: boolean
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
  const rejoinsGroup =
    !wholeMesh && (options.isKept || (await confirmPeers(context, backup, manifest, options)))
  const retired = wholeMesh ? await confirmLoss(context, backup, manifest, options) : []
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
    await copy(rehearsal ? filesOfRehearsal(names) : names.filter((name) => name !== CONFIG_NAME))
    stopIfInterrupted()
    const restored = { identities, isConsistent: targets.length > 0 && manifest.saves?.consistent === true }
    if (wholeMesh)
      needsAcceptance = await recoverMesh(
        environment,
        dataDir,
        manifest,
        retired,
        !options.keep?.length,
        restored,
      )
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
  return { manifest, dataDir, retired, needsAcceptance }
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
    const usesBackend =
      node.home.view().place !== 'mesh' || (raftDisk.belongsTo === '' && manifest.uses_backend === true)
    const hasGroup = !config.disposable && !usesBackend && raftDisk.belongsTo !== ''
    return {
      members: node.members.list(),
      // A disposable server can neither recover a group nor be counted on to return.
      hasLastingPeer: view.otherServers().some((server) => !view.isDisposable(server)),
      publicKey: directory.get(manifest.server_id)?.publicKey,
      log: hasGroup ? raftDisk.stamp : undefined,
      isDisposable: config.disposable,
      usesBackend,
      hasSaves: node.saves.stores.memory.recorded.length > 0,
    }
  })
}

/**
 * A server that is restored alone learns from its peers what the saves have seen since. Returns whether they have a Raft group to rejoin.
 * @throws RefusedError
 */
async function confirmPeers(
  context: CommandContext,
  backup: string,
  manifest: Manifest,
  { yes }: RestoreOptions,
): Promise<boolean> {
  const { hasLastingPeer, hasSaves, log, usesBackend } = await surveyBackup(
    context.environment,
    backup,
    manifest,
  )
  if (usesBackend || hasLastingPeer) return log !== undefined
  if (!hasSaves && !manifest.saves && manifest.saves_left_out === undefined) return false
  context.stderr.write(
    `${plain(manifest.server_id)} was the only lasting server of its mesh, and without --whole-mesh it gets no saves back. Unless a peer has its later writes, the items that players have withdrawn since ${manifest.made_at} will exist twice. Restore it with --whole-mesh and --saves instead.\n`,
  )
  await confirm(context, 'Has another lasting server joined since, and does that still run?', yes)
  return log !== undefined
}

/** Returns the servers to retire. @throws RefusedError if one of the mesh still answers, or the operator declines */
async function confirmLoss(
  context: CommandContext,
  backup: string,
  manifest: Manifest,
  { keep = [], rehearsal, saves, yes }: RestoreOptions,
): Promise<string[]> {
  const { environment, stderr } = context
  const { isDisposable, members, log, publicKey, usesBackend } = await surveyBackup(
    environment,
    backup,
    manifest,
  )
  if (isDisposable)
    throw new RefusedError(
      `${manifest.server_id} is disposable, and cannot carry a mesh on. Restore the whole mesh from the backup of a lasting server`,
    )
  if (usesBackend && rehearsal)
    throw new UsageError(
      'this backup has no Raft group, and a rehearsal must not use the backend that holds its strong keys',
    )
  if (usesBackend)
    throw new UsageError(
      `this backup has no Raft group to recover, because a backend holds its strong keys. ${WITHOUT_GROUP}`,
    )
  if (!log)
    stderr.write(
      `${plain(manifest.server_id)} was in no Raft group when this backup was made, so the restore founds one, without anchors, capacities or transfers.\n`,
    )
  const others = members.filter(({ self }) => !self)
  if (rehearsal) return others.map(({ serverId }) => serverId)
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
      `${manifest.server_id} takes over the items of the servers that are retired: ${names.join(', ') || 'none'}.\n`,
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
  return names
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

/**
 * Makes the server the only voter, and retires the others. If it stays alone, it also takes over their items now.
 * Otherwise that needs the reports of the remaining servers, and follows once they run. Returns `Restored.needsAcceptance`.
 */
export async function recoverMesh(
  environment: Environment,
  dataDir: string,
  manifest: Manifest,
  others: readonly string[],
  staysAlone: boolean,
  { identities, isConsistent }: RestoredSaves = { identities: [], isConsistent: false },
): Promise<boolean> {
  await leaveReplica(environment, dataDir, manifest)
  const recovering = await startOffline(environment, dataDir, manifest, { recoverRaft: 'accept-data-loss' })
  try {
    await requireRecovered(
      environment,
      'this server does not lead',
      () => recovering.raft.view()?.role === 'leader',
    )
    for (let from = 0; from < others.length; from += MAX_RETIRED_AT_ONCE)
      await recovering.members.retire(others.slice(from, from + MAX_RETIRED_AT_ONCE), {
        timeoutMs: RECOVERY_MS,
      })
    const hasLeft = () => recovering.members.list().every(({ serverId }) => !others.includes(serverId))
    await requireRecovered(environment, 'the other servers are not retired', hasLeft)
    const { acceptances, stores } = recovering.saves
    const { durableState, retirements } = restoreAccess(recovering)
    const { replica } = durableState.incarnation
    const filled = isConsistent ? identities : []
    const doSavesLoad = await acceptances.prepareRestore(replica, filled, { timeoutMs: RECOVERY_MS })
    const { recorded } = stores.memory
    const areAllRestored = recorded.every(({ identity }) =>
      identities.some(({ former }) => former === identity),
    )
    const hasSaves = recorded.length > 0 || manifest.saves !== undefined
    if (identities.length > 0) await stores.replace(identities, { timeoutMs: RECOVERY_MS })
    // This write comes last, because it journals the commit index of the retirements. The next start would otherwise
    // wait for the retired servers.
    const kept = recovering.members.list().flatMap(({ self, serverId }) => (self ? [] : [serverId]))
    const formerGroups = durableState.raftDisk.past.ended
    await retirements.markRestored({ replica, kept, formerGroups }, RECOVERY_MS)
    const isDone = () => recovering.status().retiring.length === 0
    const cells = recovering.status().partitions.reduce((sum, partition) => sum + partition.cells, 0)
    const limitMs = RECOVERY_MS + cells * TAKEOVER_MS_A_CELL
    if (staysAlone)
      await requireRecovered(
        environment,
        'the items of the other servers are not taken over',
        isDone,
        limitMs,
      )
    return hasSaves && !(doSavesLoad && areAllRestored)
  } finally {
    await recovering.stop()
  }
}

/**
 * Continues as a new incarnation, because a newer backup of another server may hold later writes of the present one.
 * If the server learnt that only from its peer, it would change its incarnation then, and the recovered group would
 * lose its only voter. A server that was in no group gets an empty one to recover.
 */
async function leaveReplica(environment: Environment, dataDir: string, manifest: Manifest): Promise<void> {
  const node = await startOffline(environment, dataDir, manifest)
  try {
    const { durableState } = restoreAccess(node)
    durableState.committer.holdNumbering()
    await durableState.takeNewIncarnation([])
    const { belongsTo, formerGroup } = durableState.raftDisk
    if (belongsTo === '' && formerGroup === '') await recordEmptyGroup(node)
  } finally {
    await node.stop()
  }
}

/** @throws NoQuorumError */
async function requireRecovered(
  environment: Environment,
  otherwise: string,
  holds: () => boolean,
  limitMs = RECOVERY_MS,
): Promise<void> {
  if (!(await holdsWithin(environment, holds, limitMs)))
    throw new NoQuorumError(`the recovery has failed: ${otherwise} after ${limitMs} ms`)
}
