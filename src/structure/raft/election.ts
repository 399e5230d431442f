import type { RaftCore } from './core.js'
import { assumeLeadership } from './leadership.js'
import type { PreVote, PreVoteResponse, Vote, VoteResponse } from './messages.js'
import { voteResult } from './quorum.js'
import { becomeCandidate, becomeFollower, becomePreCandidate } from './roles.js'
import type { NodeId } from './types.js'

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
export function handleTimeoutNow(core: RaftCore): void {
  if (core.role === 'follower') startElection(core, true)
}

/** Whether a voter has heard from its leader so recently that no election is due (thesis 4.2.3, 6.4.1). */
export function loyalToLeader(core: RaftCore): boolean {
  return core.isLeader || (core.leader !== undefined && core.electionElapsed < core.options.electionTicks)
}

/**
 * A learner votes too when asked: an entry that it does not hold yet may have promoted it. A candidate that counts its
 * vote must hold that entry.
 */
export function handleVoteRequest(core: RaftCore, message: Vote | PreVote): void {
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
export function refuseStaleVoteRequest(core: RaftCore, message: Vote | PreVote): void {
  const type = message.type === 'vote' ? 'vote-response' : 'pre-vote-response'
  core.send({ type, to: message.from, granted: false, ballot: message.ballot })
}

export function handleVoteResponse(core: RaftCore, message: VoteResponse | PreVoteResponse): void {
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
