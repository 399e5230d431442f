import { LevelNotReachedError } from '../../base/model/errors.js'
import { serverOfReplica } from '../../base/model/identity.js'
import { coreOf } from '../../node/internals.js'
import type { MeshNode } from '../../node/mesh-node.js'
import { visitStorages } from '../../state/partition/dormant/scans.js'
import type { Recovery } from '../core/history/records.js'

const QUORUM_TIMEOUT_MS = 2_000

/** Finds out what lost servers still cost this one. Its clients are writing, so the flush has something to wait for. */
export async function recoveryOf(node: MeshNode): Promise<Recovery> {
  const hasQuorum = await node.flush('QUORUM', { timeoutMs: QUORUM_TIMEOUT_MS }).then(
    () => true,
    (error: unknown) => {
      if (error instanceof LevelNotReachedError) return false
      throw error
    },
  )
  return { type: 'recovery', server: node.identity.serverId, hasQuorum, locked: lockedOn(node) }
}

/** The items whose rights lie with a retired server, a silent disposable one or a former incarnation. */
function lockedOn(node: MeshNode): number {
  const core = coreOf(node)
  const { view } = core
  const isLost = (server: string) =>
    view.isDisposable(server) && !view.isHeard(server) && server !== node.identity.serverId
  let locked = 0
  for (const partition of core.partitions())
    for (const { entries } of visitStorages(partition))
      for (const entry of entries.values())
        for (const [holder, held] of partition.rightsOf(entry))
          if (held > 0 && (view.isFormer(holder) || isLost(serverOfReplica(holder)))) locked += Number(held)
  return locked
}
