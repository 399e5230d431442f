import type { Candidacy } from '../../consensus/group/core/nomination.js'
import type { RaftDisk } from '../../consensus/group/raft-disk.js'
import type { NodeConfig } from './config.js'

/** How well this server suits as the founder of the Raft group. Undefined if it must not even nominate another. */
export function candidacyOf(config: NodeConfig, disk: Pick<RaftDisk, 'formerGroup'>): Candidacy | undefined {
  const { dataDir, found, isRestoredAlone, isUnplanned, observer, recoverRaft, role, strongKeys } = config
  // Its mesh has had a group, and a new one would hide that group's keys.
  if (isRestoredAlone || disk.formerGroup !== '' || strongKeys === 'backend') return undefined
  if (found) return 'named'
  const mayVote = (isUnplanned || role === 'voter') && !observer
  if (found === false || recoverRaft || !mayVote) return 'none'
  return dataDir === undefined ? 'memory-only' : 'lasting'
}
