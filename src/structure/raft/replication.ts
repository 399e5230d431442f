import { members } from './configuration.js'
import type { RaftCore } from './core.js'
import type { AppendResponse, HeartbeatResponse } from './messages.js'
import type { Progress } from './progress.js'
import { certainValue } from './quorum.js'
import { becomeFollower } from './roles.js'
import { resumeSnapshot, startSnapshot } from './snapshots.js'
import { handOverIfCaughtUp } from './transfer.js'
import { type Entry, entryBytes, type LogIndex, type NodeId } from './types.js'

/** Keeps exactly one `Progress` per member of the membership in force. */
export function synchroniseProgress(core: RaftCore): void {
  const current = new Set(members(core.membership.current))
  for (const node of core.progress.keys()) {
    if (!current.has(node)) core.progress.delete(node)
  }
  for (const node of current) {
    if (!core.progress.has(node)) core.progress.set(node, core.newProgress())
  }
}

/** Sends each follower what its window allows. */
export function flushAppends(core: RaftCore): void {
  for (const [node, progress] of core.progress) {
    if (node === core.id) continue
    while (sendAppend(core, node, progress, false)) {
      // Until nothing is left or the window is full.
    }
  }
}

/**
 * The commit index that the leader can still announce to `node`. It covers only entries that `node` is known to hold.
 */
function unannouncedCommit(core: RaftCore, node: NodeId, progress: Progress): number | undefined {
  if (node === core.id || progress.state !== 'replicate') return undefined
  const knowable = Math.min(core.log.committed, progress.match)
  return knowable > progress.sentCommit ? knowable : undefined
}

export function hasUnannouncedCommit(core: RaftCore): boolean {
  if (!core.isLeader) return false
  for (const [node, progress] of core.progress) {
    if (unannouncedCommit(core, node, progress) !== undefined) return true
  }
  return false
}

/**
 * Announces the commit index to followers that no append has informed. The message may get lost: heartbeats carry the
 * index too.
 */
export function announceCommit(core: RaftCore): void {
  if (!core.isLeader) return
  for (const [node, progress] of core.progress) {
    const commit = unannouncedCommit(core, node, progress)
    if (commit === undefined) continue
    if (!progress.isConfirmed) {
      sendAppend(core, node, progress, true)
      continue
    }
    core.send({ type: 'commit', to: node, commit })
    progress.sentCommit = commit
  }
}

/**
 * Returns true if a message with entries was sent. With `evenIfEmpty`, an empty append is sent even when the window
 * is full.
 */
function sendAppend(core: RaftCore, to: NodeId, progress: Progress, evenIfEmpty: boolean): boolean {
  if (progress.state === 'snapshot' || (progress.state === 'probe' && progress.probeSent)) return false
  if (progress.paused && !evenIfEmpty) return false
  const previousIndex = progress.next - 1
  const previousTerm = core.log.termAt(previousIndex)
  if (previousTerm === undefined) {
    startSnapshot(core, to, progress)
    return false
  }
  const { maxAppendEntries, maxAppendBytes } = core.options
  const entries = progress.paused
    ? []
    : core.log.slice(progress.next, { maxEntries: maxAppendEntries, maxBytes: maxAppendBytes })
  // A probe is sent even without entries: it is how the leader finds out where the logs agree.
  if (entries.length === 0 && !evenIfEmpty && progress.state !== 'probe') return false
  const commit = core.log.committed
  core.send({ type: 'append', to, previousIndex, previousTerm, entries, commit })
  const lastIndex = previousIndex + entries.length
  progress.sentCommit = Math.min(commit, lastIndex)
  progress.sent({ lastIndex, entryCount: entries.length, bytes: bytesOf(entries) })
  return entries.length > 0
}

function bytesOf(entries: readonly Entry[]): number {
  let bytes = 0
  for (const entry of entries) bytes += entryBytes(entry)
  return bytes
}

/** With `votersOnly` it serves a read round; learners do not count in it. */
export function broadcastHeartbeat(core: RaftCore, votersOnly: boolean): void {
  const { voters } = core.membership.current
  for (const [node, progress] of core.progress) {
    if (node === core.id || (votersOnly && !voters.includes(node))) continue
    const commit = Math.min(progress.match, core.log.committed)
    core.send({ type: 'heartbeat', to: node, commit, readSequence: core.reads.sequence })
  }
}

export function handleAppendResponse(core: RaftCore, message: AppendResponse): void {
  const progress = core.progress.get(message.from)
  if (!core.isLeader || progress === undefined) return
  progress.lastActiveTick = core.ticks
  progress.isConfirmed = message.isConfirmed
  // No member can have acknowledged an index beyond the leader's log in this term.
  if (message.index > core.log.lastIndex) return
  if (message.rejected) {
    const { index } = core.log.findConflict(message.hintIndex, message.hintTerm)
    if (!message.isConfirmed && message.index <= progress.match) {
      progress.wentBack(Math.max(0, Math.min(index, message.index - 1)))
    } else progress.rejected(message.index, index)
    return
  }
  const isNews = progress.acknowledged(message.index, message.isConfirmed)
  if (!isNews && !answersWhatWasOpen(progress, message.index)) return
  if (progress.state === 'replicate') progress.inflights.freeTo(message.index)
  else if (progress.match >= core.log.baseIndex) progress.becomeReplicate()
  // The log was compacted past the snapshot during its transfer: send a later one.
  else if (progress.match >= (progress.transfer?.metadata.index ?? 0)) progress.becomeProbe()
  advanceCommit(core)
  handOverIfCaughtUp(core)
}

/** Whether an answer that acknowledges nothing new still ends a probe or a snapshot transfer. */
function answersWhatWasOpen(progress: Progress, index: LogIndex): boolean {
  if (progress.state === 'probe') return index === progress.match
  return progress.transfer !== undefined && index >= progress.transfer.metadata.index
}

/**
 * A heartbeat got through, so unanswered appends may have been lost. The leader sends another append, which is empty
 * if the window is full. A follower that is missing entries rejects it, which starts the repair.
 */
export function handleHeartbeatResponse(core: RaftCore, message: HeartbeatResponse): void {
  const progress = core.progress.get(message.from)
  if (!core.isLeader || progress === undefined) return
  progress.lastActiveTick = core.ticks
  progress.isConfirmed = message.isConfirmed
  core.reads.echo(message.from, message.readSequence, message.isConfirmed)
  progress.probeSent = false
  if (progress.state === 'snapshot') resumeSnapshot(core, message.from, progress)
  // An unconfirmed member may hold less than it acknowledged, and learns the commit index only from appends.
  else if (progress.match < core.log.lastIndex || !message.isConfirmed)
    sendAppend(core, message.from, progress, true)
}

/** The host could not deliver to `node`: stop pipelining and probe first. */
export function handleUnreachable(core: RaftCore, node: NodeId): void {
  const progress = core.progress.get(node)
  if (core.isLeader && progress?.state === 'replicate') {
    progress.becomeProbe()
    progress.probeSent = true
  }
}

/** Commits what a majority holds durably, if it is of the own term; what came before is committed with it. */
export function advanceCommit(core: RaftCore): void {
  if (!core.isLeader) return
  const { voters } = core.membership.current
  const { persisted } = core.log
  const index = certainValue(
    voters,
    (voter) => (voter === core.id ? persisted : (core.progress.get(voter)?.match ?? 0)),
    (voter) => {
      if (voter === core.id) return core.isConfirmed ? persisted : 0
      return core.progress.get(voter)?.confirmedMatch ?? 0
    },
  )
  if (core.mayCommit(index) && core.log.commitTo(index)) stepDownIfNoLongerVoter(core)
}

/** A leader that has committed its own removal or demotion announces that commit and steps down (thesis 4.2.2). */
function stepDownIfNoLongerVoter(core: RaftCore): void {
  if (core.isVoter || core.log.committed < core.membership.currentIndex) return
  flushAppends(core)
  announceCommit(core)
  handOverIfCaughtUp(core)
  becomeFollower(core, core.term, undefined)
}
