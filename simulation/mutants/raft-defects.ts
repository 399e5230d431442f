import { Sessions } from '../../src/consensus/kv/sessions.js'
import { RaftCore } from '../../src/consensus/raft/core.js'
import { RaftLog } from '../../src/consensus/raft/log.js'
import { RaftNode } from '../../src/consensus/raft/raft-node.js'
import { ReadQueue } from '../../src/consensus/raft/read-queue.js'
import type { Override } from '../override.js'

/**
 * The rules of Raft whose breach loses data, each broken on purpose. Whole nodes run with them (strong.ts), and so do
 * the randomized histories and the traces of the core (test/consensus/raft).
 */
export const RAFT_DEFECTS = {
  /** Forgets whom it voted for: two leaders in one term. */
  voteTwice(override) {
    override(RaftCore.prototype, 'mayVoteFor', () => () => true)
  },
  /** Votes for candidates whose log is behind: committed entries are lost with the next leader. */
  voteForStaleLogs(override) {
    override(RaftLog.prototype, 'isUpToDate', () => () => true)
  },
  /** Commits entries of earlier terms by counting replicas (Raft paper, figure 8). */
  countOldTermEntries(override) {
    override(RaftCore.prototype, 'mayCommit', () => () => true)
  },
  /** Takes a membership change while the last one is under way, and before its own term has committed. */
  allowConcurrentChanges(override) {
    override(RaftCore.prototype, 'refusalOfChange', () => () => undefined)
  },
  /** Sends at once what must wait for the disk: acknowledged entries and votes are lost in a crash. */
  acknowledgeBeforePersist(override) {
    override(RaftNode.prototype, 'ready', (original) => {
      return function (this: RaftNode) {
        const ready = original.call(this)
        if (ready === undefined) return undefined
        const messages = [...ready.messages, ...ready.messagesAfterPersist]
        return { ...ready, messages, messagesAfterPersist: [] }
      }
    })
  },
  /** Answers a linearizable read without asking a majority whether it still leads, or knowing what is committed. */
  serveStaleReads(override) {
    override(RaftCore.prototype, 'refusalOfRead', () => () => undefined)
    override(ReadQueue.prototype, 'takeConfirmed', (original) => {
      return function (this: ReadQueue, _voters, self) {
        return original.call(this, [self], self)
      }
    })
  },
  /** Applies a retried command again instead of returning its first result. */
  skipRequestDeduplication(override) {
    override(Sessions.prototype, 'once', (original) => {
      return function (this: Sessions, request, execute) {
        let ran = false
        const first = original.call(this, request, () => {
          ran = true
          return execute()
        })
        const isUnknown = first.status === 'refused' && first.reason === 'session-unknown'
        return ran || isUnknown ? first : execute()
      }
    })
  },
} satisfies Record<string, (override: Override) => void>

export type RaftDefect = keyof typeof RAFT_DEFECTS
