import type { RaftCore } from './core.js'
import type { Append, CommitNews, Heartbeat, SnapshotChunk } from './messages.js'
import { followLeader } from './roles.js'
import type { LogIndex } from './types.js'

export function handleAppend(core: RaftCore, message: Append): void {
  followLeader(core, message.from)
  const { log } = core
  const acknowledge = (index: LogIndex) =>
    core.send({
      type: 'append-response',
      to: message.from,
      rejected: false,
      index,
      hintIndex: 0,
      hintTerm: 0,
    })
  if (message.previousIndex < log.committed) {
    // An old message, perhaps from before a snapshot. Committed entries are the same on every member.
    acknowledge(log.committed)
    return
  }
  const accepted = log.accept(message.previousIndex, message.previousTerm, message.entries)
  if (accepted === undefined) {
    refuse(core, message)
    return
  }
  if (accepted.truncatedFrom !== undefined) core.membership.truncateFrom(accepted.truncatedFrom)
  core.membership.observe(accepted.added)
  log.commitTo(Math.min(message.commit, accepted.lastNewIndex))
  acknowledge(accepted.lastNewIndex)
}

function refuse(core: RaftCore, message: Append): void {
  const hint = core.log.findConflict(
    Math.min(message.previousIndex, core.log.lastIndex),
    message.previousTerm,
  )
  core.send({
    type: 'append-response',
    to: message.from,
    rejected: true,
    index: message.previousIndex,
    hintIndex: hint.index,
    hintTerm: hint.term,
  })
}

export function handleHeartbeat(core: RaftCore, message: Heartbeat): void {
  followLeader(core, message.from)
  learnCommit(core, message.commit)
  core.send({ type: 'heartbeat-response', to: message.from, readSequence: message.readSequence })
}

export function handleCommitNews(core: RaftCore, message: CommitNews): void {
  followLeader(core, message.from)
  learnCommit(core, message.commit)
}

/**
 * Adopts a commit index that is based on this member's acknowledgements. An unconfirmed member ignores it, because
 * it may now hold different entries than it acknowledged. It trusts only appends, which carry the log matching
 * check.
 */
function learnCommit(core: RaftCore, commit: number): void {
  if (core.isConfirmed) core.log.commitTo(commit)
}

/**
 * Reports the later term to a leader of an earlier one. Perhaps only this node has reached the later term. Without the
 * answer it could neither win an election nor follow (etcd's check-quorum with pre-vote).
 */
export function answerStaleLeader(core: RaftCore, message: Append | Heartbeat | SnapshotChunk): void {
  const { lastIndex, lastTerm } = core.log
  core.send({
    type: 'append-response',
    to: message.from,
    rejected: true,
    index: lastIndex,
    hintIndex: lastIndex,
    hintTerm: lastTerm,
  })
}
