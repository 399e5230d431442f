import { LevelNotReachedError } from '../../base/model/errors.js'
import { lockedOn } from '../../node/access/lost-rights.js'
import type { MeshNode } from '../../node/mesh-node.js'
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
