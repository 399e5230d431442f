import { serverOfReplica } from '../../base/model/identity.js'
import { majority } from '../raft/quorum.js'
import type { NodeId } from '../raft/types.js'
import type { ServerView } from './membership-manager.js'

/** How long a majority must have been gone. */
const PATIENCE_MS = 1_000
/** How long a server waits before it presumes that it is the last member. Any leader would have added its peers by then. */
const PRESUMED_AFTER_MS = 60_000

/**
 * Whether every other server is outside this server's group. It is only `presumed` if some of them are alive but not
 * linked, as is usual with tiers, because a server reports its group to its peers alone.
 */
export type LastMember = boolean | 'presumed'

/**
 * Detects that a strong group is lost for good. Its voters kept nothing on disk, and too many of their servers write as
 * other replicas now. Where voters have disks, only an operator can know that they are lost. Pure.
 */
export class LostVoters {
  /**
   * Current voters that were seen to be memory-only. Their servers may have restarted with disks since. Each is removed
   * when it votes no more.
   */
  private readonly forgetful = new Set<NodeId>()
  private sinceMs: number | undefined

  /**
   * Call at every check, even while there is a leader, because a former replica no longer shows whether it had a
   * disk.
   */
  observe(voters: readonly NodeId[], isMemoryOnly: (server: string) => boolean): void {
    for (const voter of this.forgetful) if (!voters.includes(voter)) this.forgetful.delete(voter)
    for (const voter of voters) if (isMemoryOnly(serverOfReplica(voter))) this.forgetful.add(voter)
  }

  /**
   * Call while the group has no leader. `isLastMember` decides the case of a learner that lost its leader before its log
   * named any voters.
   */
  isLost(
    voters: readonly NodeId[],
    servers: readonly ServerView[],
    isLastMember: LastMember,
    nowMs: number,
  ): boolean {
    const current = new Set(servers.map(({ replica }) => replica))
    const left = voters.filter((voter) => current.has(voter)).length
    const isLost =
      voters.length === 0
        ? isLastMember !== false
        : voters.every((voter) => this.forgetful.has(voter)) && left < majority(voters.length)
    this.sinceMs = isLost ? (this.sinceMs ?? nowMs) : undefined
    const patienceMs = voters.length === 0 && isLastMember === 'presumed' ? PRESUMED_AFTER_MS : PATIENCE_MS
    if (!isLost || nowMs - this.sinceMs! < patienceMs) return false
    // The next group gets the full patience again.
    this.sinceMs = undefined
    return true
  }

  /** The group has a leader. */
  isLed(): void {
    this.sinceMs = undefined
  }
}
