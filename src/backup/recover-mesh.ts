import { NoQuorumError } from '../base/model/errors.js'
import type { Environment } from '../base/ports/environment.js'
import { holdsWithin } from '../base/util/deadline.js'
import { MAX_RETIRED_AT_ONCE } from '../mesh/membership/retire.js'
import { recordEmptyGroup, restoreAccess, scratchBackend } from '../node/access/restore.js'
import type { MeshNodeOptions } from '../node/config/config.js'
import type { Manifest } from './manifest.js'
import { type Identity, startOffline } from './offline-node.js'
import type { NewIdentity } from './restore-saves.js'

/** Several times what reclaiming a cell needs. */
const RECLAIM_MS_A_CELL = 1
const RECOVERY_MS = 300_000

interface Recovery {
  /** The stores of saves that the restore has filled. */
  readonly identities?: readonly NewIdentity[]
  /** Whether their saves are of the backup's moment. */
  readonly isConsistent?: boolean
  /** The name of the backend that holds the strong keys, if one does. */
  readonly backend?: string | undefined
}

/**
 * Gives the server the strong keys, as the only voter or in an empty backend, and retires the others.
 * If it stays alone, it also reclaims their items now.
 * Otherwise that needs the reports of the remaining servers, and follows once they run. Returns `Restored.needsAcceptance`.
 */
export async function recoverMesh(
  environment: Environment,
  dataDir: string,
  manifest: Identity & Pick<Manifest, 'saves'>,
  others: readonly string[],
  staysAlone: boolean,
  { backend, identities = [], isConsistent = false }: Recovery = {},
): Promise<boolean> {
  // The journal keeps what is written to the scratch backend, and gives it to the real one as after any loss of data.
  const inBackend = () => (backend === undefined ? undefined : scratchBackend(backend))
  await leaveReplica(environment, dataDir, manifest, inBackend())
  const recovery = inBackend() ?? { recoverRaft: 'accept-data-loss' }
  const recovering = await startOffline(environment, dataDir, manifest, recovery)
  try {
    await requireRecovered(
      environment,
      'the strong keys take no writes',
      () => restoreAccess(recovering).freshness.isCurrent,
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
    const limitMs = RECOVERY_MS + cells * RECLAIM_MS_A_CELL
    if (staysAlone)
      await requireRecovered(environment, 'the items of the other servers are not reclaimed', isDone, limitMs)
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
async function leaveReplica(
  environment: Environment,
  dataDir: string,
  manifest: Identity,
  inBackend: Partial<MeshNodeOptions> | undefined,
): Promise<void> {
  const node = await startOffline(environment, dataDir, manifest, inBackend)
  try {
    const { durableState } = restoreAccess(node)
    durableState.committer.holdNumbering()
    await durableState.takeNewIncarnation([])
    const { belongsTo, formerGroup } = durableState.raftDisk
    if (!inBackend && belongsTo === '' && formerGroup === '') await recordEmptyGroup(node)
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
