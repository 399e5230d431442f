import { serverOfReplica } from '../../base/model/identity.js'
import { majority } from '../raft/quorum.js'
import type { NodeId } from '../raft/types.js'
import type { ServerView } from './membership-manager.js'

/** How long a majority must have been gone. */
const PATIENCE_MS = 1_000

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
   * Call while the group has no leader. `isLastMember` means that every other server reports being outside this
   * group. It decides the case of a learner that lost its leader before its log named any voters.
   */
  isLost(
    voters: readonly NodeId[],
    servers: readonly ServerView[],
    isLastMember: boolean,
    nowMs: number,
  ): boolean {
    const current = new Set(servers.map(({ replica }) => replica))
    const left = voters.filter((voter) => current.has(voter)).length
    const isLost =
      voters.length === 0
        ? isLastMember
        : voters.every((voter) => this.forgetful.has(voter)) && left < majority(voters.length)
    this.sinceMs = isLost ? (this.sinceMs ?? nowMs) : undefined
    return isLost && nowMs - this.sinceMs! >= PATIENCE_MS
  }

  /** The group has a leader. */
  isLed(): void {
    this.sinceMs = undefined
  }
}
