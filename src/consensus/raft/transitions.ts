/**
 * Every transition of a Raft member (Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm"; "thesis"
 * is Ongaro's dissertation). Each function changes a `RaftCore` and leaves its effects in the core's outbox.
 *
 * `step` and `tick` are the two entrances. The sections after them follow the life of a term: roles, the election, the
 * follower's and the leader's side of replication, the transfer of leadership, snapshots, and then what clients ask for.
 */

import { type RejectionReason, reasonToReject } from './admission.js'
import { type Configuration, changed, type MembershipChange, members } from './configuration.js'
import type { RaftCore } from './core.js'
import {
  type Append,
  type AppendResponse,
  type CommitNews,
  type Heartbeat,
  type HeartbeatResponse,
  isTermless,
  type Message,
  type MessageType,
  type PreVote,
  type PreVoteResponse,
  type Proposal,
  type ProposalAnswer,
  type Propose,
  type ProposeResponse,
  type ReadRequest,
  type ReadResponse,
  type SnapshotChunk,
  type SnapshotResponse,
  type TransferRequest,
  type Vote,
  type VoteResponse,
} from './messages.js'
import { batchedId, type PendingRequest } from './pending-requests.js'
import type { Progress } from './progress.js'
import { certainValue, quorumActive, voteResult } from './quorum.js'
import type { Refusal } from './refusals.js'
import {
  ENTRY_OVERHEAD_BYTES,
  type Entry,
  entryBytes,
  type LogIndex,
  type NodeId,
  type Role,
  type Term,
} from './types.js'

// ---- Messages and time ----

/**
 * Handles one message, or returns why it was rejected. The state stays consistent either way, and effects wait in
 * the outbox.
 */
export function step(core: RaftCore, message: Message): RejectionReason | undefined {
  // A message for an earlier incarnation of this server is not for this one.
  if (message.to !== core.id) return undefined
  const reason = message.from === core.id ? undefined : reasonToReject(core, message)
  if (reason !== undefined) {
    core.rejections.set(reason, (core.rejections.get(reason) ?? 0) + 1)
    return reason
  }
  if (isTermless(message.type) || settleTerm(core, message)) dispatch(core, message)
  return undefined
}

/** Applies Raft's term rules. Returns false if the message needs no further handling. */
function settleTerm(core: RaftCore, message: Message): boolean {
  if (message.term === core.term) return true
  return message.term > core.term ? settleLaterTerm(core, message) : settleEarlierTerm(core, message)
}

function settleLaterTerm(core: RaftCore, message: Message): boolean {
  switch (message.type) {
    case 'pre-vote':
      return !core.isLoyalToLeader
    case 'pre-vote-response':
      if (message.granted) return message.term === core.term + 1
      break
    case 'vote':
      if (core.isLoyalToLeader && !message.transfer) return false
      break
    case 'append':
    case 'heartbeat':
    case 'commit':
    case 'snapshot':
      becomeFollower(core, message.term, message.from)
      return true
    default:
  }
  becomeFollower(core, message.term, undefined)
  return true
}

function settleEarlierTerm(core: RaftCore, message: Message): boolean {
  if (message.type === 'vote' || message.type === 'pre-vote') refuseStaleVoteRequest(core, message)
  if (message.type === 'append' || message.type === 'heartbeat' || message.type === 'snapshot') {
    answerStaleLeader(core, message)
  }
  return false
}

const HANDLERS: {
  readonly [T in MessageType]: (core: RaftCore, message: Extract<Message, { type: T }>) => void
} = {
  'pre-vote': handleVoteRequest,
  'pre-vote-response': handleVoteResponse,
  vote: handleVoteRequest,
  'vote-response': handleVoteResponse,
  append: handleAppend,
  'append-response': handleAppendResponse,
  heartbeat: handleHeartbeat,
  commit: handleCommitNews,
  'heartbeat-response': handleHeartbeatResponse,
  snapshot: handleSnapshotChunk,
  'snapshot-response': handleSnapshotResponse,
  'timeout-now': handleTimeoutNow,
  propose: handlePropose,
  'propose-response': handleProposeResponse,
  read: handleRead,
  'read-response': handleReadResponse,
  transfer: handleTransferRequest,
}

function dispatch(core: RaftCore, message: Message): void {
  const handler = HANDLERS[message.type] as (core: RaftCore, message: Message) => void
  handler(core, message)
}

/** One tick of time. */
export function tick(core: RaftCore): void {
  core.ticks += 1
  const { requestTimeoutTicks, electionTicks } = core.options
  failPendingRequests(core, 'timed-out', core.requests.takeOlderThan(core.ticks - requestTimeoutTicks))
  seekConfirmation(core)
  if (core.isLeader) {
    tickLeader(core)
    return
  }
  core.electionElapsed += 1
  if (core.electionElapsed < core.electionTimeout) return
  if (core.mayStand) startPreVote(core)
  // A learner cannot campaign, but it must stop forwarding requests to a silent leader.
  else if (core.leader !== undefined && core.electionElapsed >= 2 * electionTicks) {
    becomeFollower(core, core.term, undefined)
  }
}

// ---- Roles ----

/** Common to every change of role: nothing of the old role may survive into the new one. */
function enterRole(core: RaftCore, role: Role, leader: NodeId | undefined): void {
  const leaderIsGone = core.leader !== undefined && core.leader !== leader
  core.role = role
  core.leader = leader
  core.electionElapsed = 0
  core.heartbeatElapsed = 0
  core.votes.clear()
  core.unconfirmedVotes.clear()
  core.progress.clear()
  core.transfer = undefined
  core.drawElectionTimeout()
  for (const read of core.reads.reset()) {
    // Remote requesters learn of the change of leader by themselves.
    if (read.requester !== core.id) continue
    core.outbox.readOutcomes.push({ requestId: read.requestId, status: 'refused', reason: 'leader-changed' })
  }
  if (leaderIsGone) failPendingRequests(core, 'leader-changed', core.requests.takeAll())
}

function enterTerm(core: RaftCore, term: Term): void {
  if (term === core.term) return
  core.term = term
  core.vote = undefined
}

function becomeFollower(core: RaftCore, term: Term, leader: NodeId | undefined): void {
  enterTerm(core, term)
  enterRole(core, 'follower', leader)
}

function drawBallot(core: RaftCore): number {
  return Math.floor(core.random() * 2 ** 32)
}

/** Starts a pre-vote, which changes neither the term nor the vote. */
function becomePreCandidate(core: RaftCore): void {
  enterRole(core, 'pre-candidate', undefined)
  core.ballot = drawBallot(core)
}

function becomeCandidate(core: RaftCore): void {
  enterTerm(core, core.term + 1)
  enterRole(core, 'candidate', undefined)
  core.vote = core.id
  core.ballot = drawBallot(core)
}

function becomeLeader(core: RaftCore): void {
  enterRole(core, 'leader', core.id)
}

/** Handles a message from the leader by following it and resetting the election timer. */
function followLeader(core: RaftCore, leader: NodeId): void {
  if (core.role !== 'follower' || core.leader !== leader) {
    becomeFollower(core, core.term, leader)
  } else {
    core.electionElapsed = 0
  }
}

/**
 * Fails requests that were forwarded to a leader. A read has no effect, so it is refused. A proposal may have
 * arrived, so its outcome is unknown.
 */
function failPendingRequests(
  core: RaftCore,
  reason: 'leader-changed' | 'timed-out',
  requests: readonly [string, PendingRequest][],
): void {
  for (const [requestId, request] of requests) {
    if (request.kind === 'read') core.outbox.readOutcomes.push({ requestId, status: 'refused', reason })
    else core.outbox.proposalOutcomes.push({ requestId, status: 'unknown', reason })
  }
}

// ---- Elections ----

/** Starts an election with a pre-vote, so that a server that cannot win never raises the term. */
export function startPreVote(core: RaftCore): void {
  if (!core.mayStand || core.isLeader) return
  becomePreCandidate(core)
  countVote(core, core.id, true, core.isConfirmed)
  if (decided(core)) return
  for (const voter of core.membership.current.voters) {
    if (voter === core.id) continue
    const { ballot, log, term } = core
    const { lastIndex, lastTerm } = log
    core.send({ type: 'pre-vote', to: voter, term: term + 1, lastIndex, lastTerm, ballot })
  }
}

/**
 * The real election. The candidate's own vote is a message to itself that waits for the disk like any other vote. A
 * vote that a crash can erase must not count.
 */
function startElection(core: RaftCore, transfer: boolean): void {
  if (!core.mayStand || core.isLeader) return
  becomeCandidate(core)
  for (const voter of core.membership.current.voters) {
    const { ballot, log } = core
    const { lastIndex, lastTerm } = log
    if (voter === core.id) core.send({ type: 'vote-response', to: core.id, granted: true, ballot })
    else core.send({ type: 'vote', to: voter, lastIndex, lastTerm, transfer, ballot })
  }
}

/** The leader hands over leadership. No pre-vote is needed: the leader knows that this member's log is complete. */
function handleTimeoutNow(core: RaftCore): void {
  if (core.role === 'follower') startElection(core, true)
}

/**
 * A learner votes too when asked: an entry that it does not hold yet may have promoted it. A candidate that counts its
 * vote must hold that entry.
 */
function handleVoteRequest(core: RaftCore, message: Vote | PreVote): void {
  const { ballot, from, isConfirmed, term } = message
  const isReal = message.type === 'vote'
  const mayVote = core.mayVoteFor(from, isConfirmed) || (!isReal && term > core.term)
  const granted = mayVote && core.log.isUpToDate(message.lastIndex, message.lastTerm)
  if (isReal) {
    core.send({ type: 'vote-response', to: from, granted, ballot })
    if (granted) {
      core.electionElapsed = 0
      core.vote = from
    }
  } else {
    // A grant carries the requested term, since the candidate's own term is one lower.
    core.send({ type: 'pre-vote-response', to: from, granted, ballot, term: granted ? term : core.term })
  }
}

/**
 * Answers a request of an earlier term with a refusal. Without an answer, a candidate with a lower term and one with a
 * shorter log would wait for each other for ever (etcd 8243).
 */
function refuseStaleVoteRequest(core: RaftCore, message: Vote | PreVote): void {
  const type = message.type === 'vote' ? 'vote-response' : 'pre-vote-response'
  core.send({ type, to: message.from, granted: false, ballot: message.ballot })
}

function handleVoteResponse(core: RaftCore, message: VoteResponse | PreVoteResponse): void {
  const awaited = core.role === 'pre-candidate' ? 'pre-vote-response' : 'vote-response'
  const isCandidate = core.role === 'pre-candidate' || core.role === 'candidate'
  if (!isCandidate || message.type !== awaited || message.ballot !== core.ballot) return
  if (!core.votes.has(message.from)) countVote(core, message.from, message.granted, message.isConfirmed)
  decided(core)
}

function countVote(core: RaftCore, voter: NodeId, granted: boolean, isConfirmed: boolean): void {
  core.votes.set(voter, granted)
  if (!isConfirmed) core.unconfirmedVotes.add(voter)
}

/** How many heartbeat intervals a member waits after losing its link to the leader before it starts an election. */
const HEARTBEATS_AFTER_LOSS = 2

/**
 * A follower that lost the connection to its leader soon starts an election. The moment is random, so that not all
 * followers start at once.
 */
export function forgetLeader(core: RaftCore, node: NodeId): void {
  if (core.isLeader || core.leader !== node) return
  core.leader = undefined
  const { heartbeatTicks, electionTicks } = core.options
  const spreadTicks = Math.max(1, Math.floor(electionTicks / 3))
  const restTicks = HEARTBEATS_AFTER_LOSS * heartbeatTicks + Math.floor(core.random() * spreadTicks)
  core.electionElapsed = Math.max(core.electionElapsed, core.electionTimeout - restTicks)
}

/** Acts on the election's result if it is decided, and returns whether it is. */
function decided(core: RaftCore): boolean {
  const result = voteResult(core.membership.current.voters, core.votes, core.unconfirmedVotes)
  if (result === 'pending') return false
  if (result === 'lost') becomeFollower(core, core.term, undefined)
  else if (core.role === 'pre-candidate') startElection(core, false)
  else assumeLeadership(core)
  return true
}

// ---- Following a leader ----

function handleAppend(core: RaftCore, message: Append): void {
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

function handleHeartbeat(core: RaftCore, message: Heartbeat): void {
  followLeader(core, message.from)
  learnCommit(core, message.commit)
  core.send({ type: 'heartbeat-response', to: message.from, readSequence: message.readSequence })
}

function handleCommitNews(core: RaftCore, message: CommitNews): void {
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
function answerStaleLeader(core: RaftCore, message: Append | Heartbeat | SnapshotChunk): void {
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

// ---- Leading ----

/**
 * Opens the new term with a no-op. A leader commits entries of earlier terms only together with one of its own (Raft
 * paper 5.4.2). Reads wait for that commit.
 */
function assumeLeadership(core: RaftCore): void {
  becomeLeader(core)
  synchroniseProgress(core)
  core.appendOwn([{ kind: 'no-op' }])
}

/** One tick of a leader: it sends heartbeats, and steps down when it no longer hears from a quorum. */
function tickLeader(core: RaftCore): void {
  const { voters } = core.membership.current
  if (!quorumActive(voters, (voter) => core.isActive(voter))) {
    becomeFollower(core, core.term, undefined)
    return
  }
  if (core.transfer !== undefined && core.ticks - core.transfer.sinceTick >= core.options.electionTicks) {
    core.transfer = undefined
  }
  core.heartbeatElapsed += 1
  if (core.heartbeatElapsed >= core.options.heartbeatTicks) {
    core.heartbeatElapsed = 0
    broadcastHeartbeat(core, false)
  }
}

/** Keeps exactly one `Progress` per member of the membership in force. */
function synchroniseProgress(core: RaftCore): void {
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
  const entries = entriesFor(core, progress)
  // A probe is sent even without entries: it is how the leader finds out where the logs agree.
  if (entries.length === 0 && !evenIfEmpty && progress.state !== 'probe') return false
  const commit = core.log.committed
  core.send({ type: 'append', to, previousIndex, previousTerm, entries, commit })
  const lastIndex = previousIndex + entries.length
  progress.sentCommit = Math.min(commit, lastIndex)
  progress.sent({ lastIndex, entryCount: entries.length, bytes: bytesOf(entries) })
  return entries.length > 0
}

/** The share of `maxAppendBytes` that a repeated probe may carry. */
const REPEATED_PROBE_SHARE = 1 / 16

function entriesFor(core: RaftCore, progress: Progress): readonly Entry[] {
  if (progress.paused) return []
  const { maxAppendEntries, maxAppendBytes } = core.options
  const entries = core.log.slice(progress.next, { maxEntries: maxAppendEntries, maxBytes: maxAppendBytes })
  // Each heartbeat response repeats a probe, and a slow path delivers dozens at once. Full probes would then clog it for good.
  const isTooLarge = progress.isProbeRepeated && bytesOf(entries) > REPEATED_PROBE_SHARE * maxAppendBytes
  return isTooLarge ? [] : entries
}

function bytesOf(entries: readonly Entry[]): number {
  let bytes = 0
  for (const entry of entries) bytes += entryBytes(entry)
  return bytes
}

/** With `votersOnly` it serves a read round; learners do not count in it. */
function broadcastHeartbeat(core: RaftCore, votersOnly: boolean): void {
  const { voters } = core.membership.current
  for (const [node, progress] of core.progress) {
    if (node === core.id || (votersOnly && !voters.includes(node))) continue
    const commit = Math.min(progress.match, core.log.committed)
    core.send({ type: 'heartbeat', to: node, commit, readSequence: core.reads.sequence })
  }
}

function handleAppendResponse(core: RaftCore, message: AppendResponse): void {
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
function handleHeartbeatResponse(core: RaftCore, message: HeartbeatResponse): void {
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

// ---- Transferring leadership ----

/**
 * Transfers leadership to another voter (thesis 3.10). The leader stops accepting proposals, brings the target up to
 * date, and then tells it to start an election at once. The transfer is abandoned after an election timeout. Returns
 * undefined if it has started, or else the refusal.
 */
export function startTransfer(core: RaftCore, target: NodeId): Refusal | undefined {
  if (!core.isLeader) {
    if (core.leader === undefined) return 'no-leader'
    core.send({ type: 'transfer', to: core.leader, target })
    return undefined
  }
  if (!core.membership.current.voters.includes(target)) return 'not-a-member'
  if (target === core.id || core.transfer?.target === target) return undefined
  core.transfer = { target, sinceTick: core.ticks }
  handOverIfCaughtUp(core)
  return undefined
}

function handleTransferRequest(core: RaftCore, message: TransferRequest): void {
  if (core.isLeader) startTransfer(core, message.target)
}

function handOverIfCaughtUp(core: RaftCore): void {
  if (core.transfer === undefined) return
  const { target } = core.transfer
  if (core.progress.get(target)?.match === core.log.lastIndex) core.send({ type: 'timeout-now', to: target })
}

// ---- Snapshots ----

/** The entries that the follower needs are compacted, so it gets a snapshot. An inactive follower gets nothing. */
function startSnapshot(core: RaftCore, to: NodeId, progress: Progress): void {
  if (!core.isActive(to)) {
    progress.probeSent = true
    return
  }
  progress.becomeSnapshot(core.snapshot, core.ticks)
  askHost(core, to, progress)
}

function askHost(core: RaftCore, to: NodeId, progress: Progress): void {
  const transfer = progress.transfer!
  transfer.waitingFor = 'host'
  transfer.sinceTick = core.ticks
  core.outbox.snapshotReads.push({
    to,
    snapshot: transfer.metadata,
    offset: transfer.offset,
    maxBytes: core.options.snapshotChunkBytes,
  })
}

export interface ProvidedChunk {
  readonly to: NodeId
  readonly snapshotIndex: LogIndex
  readonly offset: number
  readonly data: Uint8Array
  /** Nothing follows `data`. */
  readonly last: boolean
}

/** The host has read what it was asked for; ignored when the transfer has moved on meanwhile. */
export function sendSnapshotChunk(core: RaftCore, chunk: ProvidedChunk): void {
  const transfer = core.progress.get(chunk.to)?.transfer
  if (!core.isLeader || transfer?.waitingFor !== 'host') return
  if (transfer.metadata.index !== chunk.snapshotIndex || transfer.offset !== chunk.offset) return
  const { data, offset, last } = chunk
  core.send({ type: 'snapshot', to: chunk.to, snapshot: transfer.metadata, offset, data, last })
  transfer.waitingFor = 'peer'
  transfer.sentTo = offset + data.length
  transfer.sinceTick = core.ticks
}

/** The host no longer has that snapshot: start over with the latest once the follower is heard from. */
export function abandonSnapshot(core: RaftCore, to: NodeId, snapshotIndex: LogIndex): void {
  const progress = core.progress.get(to)
  if (!core.isLeader || progress?.transfer?.metadata.index !== snapshotIndex) return
  progress.becomeProbe()
  progress.probeSent = true
}

function handleSnapshotResponse(core: RaftCore, message: SnapshotResponse): void {
  const progress = core.progress.get(message.from)
  if (!core.isLeader || progress === undefined) return
  progress.lastActiveTick = core.ticks
  const { transfer } = progress
  if (transfer?.waitingFor !== 'peer' || transfer.metadata.index !== message.snapshotIndex) return
  // An old acknowledgement changes nothing. A refusal names the offset that the follower really expects. That offset
  // may be ahead when an old refusal has set the transfer back.
  if (!message.rejected && message.nextOffset !== transfer.sentTo) return
  transfer.offset = message.nextOffset
  askHost(core, message.from, progress)
}

/** The follower answers heartbeats but not the chunk: it, or the answer, was lost. */
function resumeSnapshot(core: RaftCore, to: NodeId, progress: Progress): void {
  const transfer = progress.transfer!
  if (transfer.waitingFor !== 'peer') return
  if (core.ticks - transfer.sinceTick >= core.options.electionTicks) askHost(core, to, progress)
}

function handleSnapshotChunk(core: RaftCore, message: SnapshotChunk): void {
  followLeader(core, message.from)
  const { snapshot, offset } = message
  if (snapshot.index <= core.log.committed || core.log.matches(snapshot.index, snapshot.term)) {
    // The log already contains everything in the snapshot.
    core.log.commitTo(snapshot.index)
    acknowledgeLog(core, message.from, core.log.committed)
    return
  }
  const expected = expectedOffset(core, message)
  if (offset !== expected) {
    answerChunk(core, message, true, expected)
    return
  }
  takeChunk(core, message)
}

/**
 * A transfer is identified by its sender and term as well, because another sender may encode the same snapshot
 * differently.
 */
function expectedOffset(core: RaftCore, { from, term, snapshot }: SnapshotChunk): number {
  const { incoming } = core
  const same =
    incoming?.from === from &&
    incoming.term === term &&
    incoming.snapshot.index === snapshot.index &&
    incoming.snapshot.term === snapshot.term
  return same ? incoming.nextOffset : 0
}

function takeChunk(core: RaftCore, message: SnapshotChunk): void {
  const { from, term, snapshot, offset, data, last } = message
  core.outbox.chunks.push({ snapshot, offset, data, last })
  if (!last) {
    core.incoming = { from, term, snapshot, nextOffset: offset + data.length }
    answerChunk(core, message, false, core.incoming.nextOffset)
    return
  }
  core.incoming = undefined
  core.log.restore(snapshot)
  core.membership.restore(snapshot.index, snapshot.configuration)
  core.snapshot = snapshot
  acknowledgeLog(core, from, snapshot.index)
}

function answerChunk(core: RaftCore, message: SnapshotChunk, rejected: boolean, nextOffset: number): void {
  const snapshotIndex = message.snapshot.index
  core.send({ type: 'snapshot-response', to: message.from, snapshotIndex, rejected, nextOffset })
}

function acknowledgeLog(core: RaftCore, to: NodeId, index: LogIndex): void {
  core.send({ type: 'append-response', to, rejected: false, index, hintIndex: 0, hintTerm: 0 })
}

// ---- Proposals and membership changes ----

/** `accepted` here, or sent on to the leader: then a `ProposalOutcome` with this id follows. */
export type ProposeResult = ProposalAnswer | { readonly status: 'forwarded'; readonly requestId: string }

export function propose(core: RaftCore, proposal: Proposal): ProposeResult {
  if (core.isLeader) return appendProposal(core, proposal)
  const bytes = proposal.kind === 'command' ? proposal.data.length : ENTRY_OVERHEAD_BYTES
  if (bytes > core.options.maxEntryBytes) return { status: 'refused', reason: 'too-large' }
  if (core.leader === undefined) return { status: 'refused', reason: 'no-leader' }
  const { maxPendingRequests, maxForwardedBytes } = core.options
  if (core.requests.count >= maxPendingRequests || core.requests.bytes + bytes > maxForwardedBytes) {
    return { status: 'refused', reason: 'overloaded' }
  }
  const requestId = forward(core, core.leader, proposal, bytes)
  core.requests.add(requestId, { kind: 'proposal', bytes, sinceTick: core.ticks })
  return { status: 'forwarded', requestId }
}

/**
 * Batches the proposal with the others in the same `Ready`, since one message each would cost several times as much.
 */
function forward(core: RaftCore, leader: NodeId, proposal: Proposal, bytes: number): string {
  const { maxAppendBytes, maxAppendEntries } = core.options
  const open = core.outbox.proposals
  const size = ENTRY_OVERHEAD_BYTES + bytes
  if (
    open?.to === leader &&
    open.bytes + size <= maxAppendBytes &&
    open.proposals.length < maxAppendEntries
  ) {
    open.bytes += size
    return batchedId(open.requestId, open.proposals.push(proposal) - 1)
  }
  const requestId = core.requests.nextId()
  const proposals = [proposal]
  core.send({ type: 'propose', to: leader, requestId, proposals })
  core.outbox.proposals = { to: leader, requestId, proposals, bytes: size }
  return requestId
}

/** The leader's side, for its own proposals and for forwarded ones. */
function appendProposal(core: RaftCore, proposal: Proposal): ProposalAnswer {
  const { maxEntryBytes, maxUncommittedBytes } = core.options
  // A leader that is removing itself accepts no more proposals (thesis 4.2.2).
  if (!core.isVoter) return { status: 'refused', reason: 'not-leader' }
  if (core.transfer !== undefined) return { status: 'refused', reason: 'transferring-leadership' }
  const { term } = core
  if (proposal.kind === 'change') {
    const index = appendChange(core, proposal.change)
    return typeof index === 'number'
      ? { status: 'accepted', index, term }
      : { status: 'refused', reason: index }
  }
  if (proposal.data.length > maxEntryBytes) return { status: 'refused', reason: 'too-large' }
  if (core.log.uncommittedBytes + proposal.data.length > maxUncommittedBytes) {
    return { status: 'refused', reason: 'overloaded' }
  }
  return { status: 'accepted', index: core.appendOwn([proposal]), term }
}

/**
 * A forwarded proposal is never forwarded again, because members with stale leaders could pass it around in a loop.
 */
function handlePropose(core: RaftCore, { from, requestId, proposals }: Propose): void {
  const answers = proposals.map(
    (proposal): ProposalAnswer =>
      core.isLeader ? appendProposal(core, proposal) : { status: 'refused', reason: 'not-leader' },
  )
  core.send({ type: 'propose-response', to: from, requestId, answers })
}

function handleProposeResponse(core: RaftCore, { requestId, answers }: ProposeResponse): void {
  for (let position = 0; position < answers.length; position++) {
    const id = batchedId(requestId, position)
    const answer = answers[position]!
    if (core.requests.take(id) === undefined) continue
    core.outbox.proposalOutcomes.push(
      answer.status === 'accepted'
        ? { requestId: id, status: 'accepted', index: answer.index, term: answer.term }
        : { requestId: id, status: 'refused', reason: answer.reason },
    )
  }
}

/** Appends the changed membership, which is in force from then on, or says why not. */
function appendChange(core: RaftCore, change: MembershipChange): number | Refusal {
  const tooEarly = core.refusalOfChange()
  if (tooEarly !== undefined) return tooEarly
  const configuration = changed(core.membership.current, change, core.options.maxVoters)
  if (typeof configuration === 'string') return configuration
  const refusal = refusalForSafety(core, change, configuration)
  if (refusal !== undefined) return refusal
  const index = core.appendOwn([{ kind: 'configuration', configuration }])
  synchroniseProgress(core)
  // The successor starts its election as soon as it holds everything.
  if (change.kind === 'take-over') core.transfer = { target: change.node, sinceTick: core.ticks }
  return index
}

/** Refuses changes that are legal but would keep the group from committing. */
function refusalForSafety(
  core: RaftCore,
  change: MembershipChange,
  configuration: Configuration,
): Refusal | undefined {
  if (change.kind === 'take-over' && !core.keepsNothing) return 'last-voter'
  if (change.kind === 'promote' || change.kind === 'take-over') {
    const match = core.progress.get(change.node)?.match ?? 0
    if (!core.isActive(change.node) || core.progress.get(change.node)?.isConfirmed === false)
      return 'learner-behind'
    if (core.log.lastIndex - match > core.options.promotionLagEntries) return 'learner-behind'
  }
  if (change.kind === 'add-learner') return undefined
  return quorumActive(configuration.voters, (voter) => core.isActive(voter)) ? undefined : 'would-lose-quorum'
}

/** Proposes this member's mark until it is confirmed (see confirmation.ts). */
function seekConfirmation(core: RaftCore): void {
  const { mark, seeking, term, ticks } = core
  if (mark === undefined || core.leader === undefined) return
  const isFirst = seeking?.term !== term
  if (!isFirst && ticks < seeking.againTick) return
  // Back off exponentially, or a slow follower would never reach the end of a log that its own marks keep extending.
  const pauseTicks = isFirst ? core.options.electionTicks : 2 * seeking.pauseTicks
  core.seeking = { term, pauseTicks, againTick: ticks + pauseTicks }
  propose(core, { kind: 'command', data: mark })
}

// ---- Linearizable reads ----

/** `pending`: a `ReadOutcome` with this id follows, whatever happens. */
export type ReadResult =
  | { readonly status: 'pending'; readonly requestId: string }
  | { readonly status: 'refused'; readonly reason: Refusal }

export function requestRead(core: RaftCore): ReadResult {
  if (core.requests.count >= core.options.maxPendingRequests)
    return { status: 'refused', reason: 'overloaded' }
  const requestId = core.requests.nextId()
  if (core.isLeader) {
    const refusal = queueRead(core, core.id, requestId)
    return refusal === undefined ? { status: 'pending', requestId } : { status: 'refused', reason: refusal }
  }
  if (core.leader === undefined) return { status: 'refused', reason: 'no-leader' }
  core.requests.add(requestId, { kind: 'read', bytes: 0, sinceTick: core.ticks })
  core.send({ type: 'read', to: core.leader, requestId })
  return { status: 'pending', requestId }
}

function queueRead(core: RaftCore, requester: NodeId, requestId: string): Refusal | undefined {
  const refusal = core.refusalOfRead()
  if (refusal !== undefined) return refusal
  core.reads.add(core.log.committed, requester, requestId)
  return undefined
}

function answerRead(core: RaftCore, requester: NodeId, requestId: string, index: LogIndex): void {
  if (requester === core.id) core.outbox.readOutcomes.push({ requestId, status: 'confirmed', index })
  else core.send({ type: 'read-response', to: requester, requestId, answer: { status: 'confirmed', index } })
}

function handleRead(core: RaftCore, { from, requestId }: ReadRequest): void {
  const reason = core.isLeader ? queueRead(core, from, requestId) : 'not-leader'
  if (reason === undefined) return
  core.send({ type: 'read-response', to: from, requestId, answer: { status: 'refused', reason } })
}

function handleReadResponse(core: RaftCore, { requestId, answer }: ReadResponse): void {
  if (core.requests.take(requestId) === undefined) return
  core.outbox.readOutcomes.push({ requestId, ...answer })
}

/** Starts the round that new reads wait for and releases those whose round a majority has echoed. */
export function flushReads(core: RaftCore): void {
  if (core.reads.beginRound()) broadcastHeartbeat(core, true)
  for (const read of core.reads.takeConfirmed(core.membership.current.voters, core.id, core.isConfirmed)) {
    answerRead(core, read.requester, read.requestId, read.index)
  }
}
