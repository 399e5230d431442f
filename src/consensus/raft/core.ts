import { assertInvariant } from '../../base/model/errors.js'
import type { RejectionReason } from './admission.js'
import { ConfigurationHistory } from './configuration.js'
import { createMark } from './confirmation.js'
import { RAFT_INVARIANTS } from './invariants.js'
import { RaftLog } from './log.js'
import { type Draft, isTermless, isVouched, type Message, type Proposal, waitsForDisk } from './messages.js'
import type { RaftOptions } from './options.js'
import { PendingRequests } from './pending-requests.js'
import { Progress } from './progress.js'
import { ReadQueue } from './read-queue.js'
import type { ProposalOutcome, ReadOutcome, ReceivedChunk, SnapshotRead } from './ready.js'
import type { Refusal } from './refusals.js'
import {
  type Entry,
  type EntryBody,
  entryOf,
  type HardState,
  type LogIndex,
  type NodeId,
  type Role,
  type SnapshotMetadata,
  type Term,
} from './types.js'

/** What the disk gave back at the start; see `founding` and `joining` in raft-node.ts for a first start. */
export interface RestoredState {
  readonly hardState: HardState
  /** Latest complete snapshot; the state machine has been restored from it. */
  readonly snapshot: SnapshotMetadata
  /** Contiguous; those up to the snapshot's index are dropped. */
  readonly entries: readonly Entry[]
  /** False when the disk may be an older copy of what it was: see `confirmation.ts`. */
  readonly isConfirmed: boolean
}

export interface CoreInput {
  readonly id: NodeId
  readonly options: RaftOptions
  /** Uniform in [0, 1). The core's only source of randomness. */
  readonly random: () => number
  readonly restored: RestoredState
  /** This member keeps nothing on disk: after a crash it is another member, under another id. Default: false. */
  readonly keepsNothing?: boolean
}

/** A snapshot that arrives from a leader, of which only the position is kept here. */
export interface IncomingSnapshot {
  readonly from: NodeId
  readonly term: Term
  readonly snapshot: SnapshotMetadata
  nextOffset: number
}

/** The message with this member's latest proposals, while it can still take one more. */
interface ProposalBatch {
  readonly to: NodeId
  readonly requestId: string
  readonly proposals: Proposal[]
  bytes: number
}

/** Collects the core's effects until the next `Ready` takes them. */
export class Outbox {
  /** The open batch of forwarded proposals, whose message is already in `messages`. */
  proposals: ProposalBatch | undefined
  messages: Message[] = []
  messagesAfterPersist: Message[] = []
  chunks: ReceivedChunk[] = []
  snapshotReads: SnapshotRead[] = []
  readOutcomes: ReadOutcome[] = []
  proposalOutcomes: ProposalOutcome[] = []

  get isEmpty(): boolean {
    return (
      this.messages.length === 0 &&
      this.messagesAfterPersist.length === 0 &&
      this.chunks.length === 0 &&
      this.snapshotReads.length === 0 &&
      this.readOutcomes.length === 0 &&
      this.proposalOutcomes.length === 0
    )
  }
}

/**
 * The state of one Raft member and the few operations on it that every role needs. The rules that change it are in
 * transitions.ts.
 */
export class RaftCore {
  readonly id: NodeId
  readonly options: RaftOptions
  readonly random: () => number
  readonly keepsNothing: boolean

  readonly log: RaftLog
  readonly membership: ConfigurationHistory
  /** The latest snapshot that the host has made durable: what a follower far behind is sent. */
  snapshot: SnapshotMetadata

  term: Term
  vote: NodeId | undefined
  role: Role = 'follower'
  leader: NodeId | undefined

  /** Ticks since the start; never reset, so spans are differences. */
  ticks = 0
  electionElapsed = 0
  heartbeatElapsed = 0
  /** Drawn again for every term and candidacy. */
  electionTimeout = 0

  /** The random id of the current candidacy; see `messages.ts`. */
  ballot = 0
  /** The voters' answers to this candidacy. A change of role clears them. */
  readonly votes = new Map<NodeId, boolean>()
  /** The voters in `votes` that were unconfirmed when they answered. They are cleared with `votes`. */
  readonly unconfirmedVotes = new Set<NodeId>()
  /** The leader keeps one for each member, itself included, so `MAX_MEMBERS` bounds them. A change of role clears them. */
  readonly progress = new Map<NodeId, Progress>()
  /** Leader only. */
  readonly reads = new ReadQueue()
  /** Leader only: who is to take over, and since when. */
  transfer: { readonly target: NodeId; readonly sinceTick: number } | undefined

  /** The number of messages that were not taken, with one row for each reason. */
  readonly rejections = new Map<RejectionReason, number>()

  /** Set while this member is unconfirmed. It is the command whose commit confirms the member. */
  mark: Uint8Array | undefined
  /** The term in which the mark was last proposed, and when it will be proposed again. */
  seeking: { readonly term: number; readonly pauseTicks: number; readonly againTick: number } | undefined

  incoming: IncomingSnapshot | undefined
  readonly requests: PendingRequests
  outbox = new Outbox()

  constructor(input: CoreInput) {
    const { hardState, snapshot, entries } = input.restored
    this.id = input.id
    this.options = input.options
    this.random = input.random
    this.keepsNothing = input.keepsNothing ?? false
    this.term = hardState.term
    this.vote = hardState.vote
    this.snapshot = snapshot
    const kept = entries.filter((entry) => entry.index > snapshot.index)
    this.log = new RaftLog(snapshot, kept, hardState)
    this.membership = new ConfigurationHistory(snapshot.index, snapshot.configuration)
    this.membership.observe(kept)
    this.requests = new PendingRequests(input.random)
    assertInvariant(
      this.log.lastTerm <= this.term,
      RAFT_INVARIANTS.termsReached,
      'the log holds an entry of a term not yet reached',
    )
    this.drawElectionTimeout()
    if (!input.restored.isConfirmed) this.mark = createMark(input.random)
  }

  /** Whether this member is known not to have forgotten a vote or an acknowledged entry. */
  get isConfirmed(): boolean {
    return this.mark === undefined
  }

  get isLeader(): boolean {
    return this.role === 'leader'
  }

  get isVoter(): boolean {
    return this.membership.current.voters.includes(this.id)
  }

  /**
   * Voters may start an election. So may a voter that its own log demotes or removes, until it knows that this entry is
   * committed. It may be the only server with that log, and the others may need its entries (thesis 4.2.2).
   */
  get mayStand(): boolean {
    if (this.isVoter) return true
    return (
      this.membership.currentIndex > this.log.committed && this.membership.previous.voters.includes(this.id)
    )
  }

  /** Whether a voter has heard from its leader so recently that no election is due (thesis 4.2.3, 6.4.1). */
  get isLoyalToLeader(): boolean {
    return this.isLeader || (this.leader !== undefined && this.electionElapsed < this.options.electionTicks)
  }

  /** Until a leader has committed in its own term it cannot know what is committed (thesis 6.4). */
  get committedInTerm(): boolean {
    return this.log.termAt(this.log.committed) === this.term
  }

  /**
   * A member votes once per term, and never against a known leader (Raft paper 5.2). A vote is not repeated for an
   * unconfirmed candidate, which may have led in this very term and forgotten it.
   */
  mayVoteFor(candidate: NodeId, isConfirmed: boolean): boolean {
    if (this.vote === undefined) return this.leader === undefined
    return this.vote === candidate && isConfirmed
  }

  /**
   * Whether the leader may commit up to `index` because a majority holds that entry: only one of its own term. A later
   * leader may still overwrite an entry of an earlier term, even if a majority holds it (Raft paper, figure 8).
   */
  mayCommit(index: LogIndex): boolean {
    return this.log.termAt(index) === this.term
  }

  /**
   * Why no membership change may begin now. The last change must be applied, and this leader must have committed an
   * entry of its own term. Otherwise two leaders could each count a majority of memberships that share no server
   * (Ongaro's correction of 2015 to thesis 4.1).
   */
  refusalOfChange(): Refusal | undefined {
    if (!this.committedInTerm) return 'not-committed-in-term'
    return this.membership.currentIndex > this.log.applied ? 'change-pending' : undefined
  }

  /** Why the leader may take no read now: its commit index may be behind that of an earlier leader. */
  refusalOfRead(): Refusal | undefined {
    if (!this.committedInTerm) return 'not-committed-in-term'
    return this.reads.length >= this.options.maxPendingRequests ? 'overloaded' : undefined
  }

  drawElectionTimeout(): void {
    const { electionTicks } = this.options
    this.electionTimeout = electionTicks + Math.floor(this.random() * electionTicks)
  }

  /**
   * Fills in the sender's fields and queues the message, either for immediate sending or for after the next sync.
   */
  send(draft: Draft): void {
    // Nobody else uses the draft, so it is not copied: a copy of every message costs measurable time.
    const signed = draft as Draft & { from: NodeId; term: Term; isConfirmed?: boolean }
    signed.from = this.id
    if (isVouched(draft.type)) signed.isConfirmed = this.isConfirmed
    signed.term = isTermless(draft.type) ? 0 : (draft.term ?? this.term)
    const message = signed as Message
    if (waitsForDisk(draft.type)) this.outbox.messagesAfterPersist.push(message)
    else this.outbox.messages.push(message)
  }

  /** Appends in the leader's own term and returns the index of the last one. */
  appendOwn(bodies: readonly EntryBody[]): number {
    const entries = bodies.map((body, at) => entryOf(body, this.log.lastIndex + 1 + at, this.term))
    this.log.append(entries)
    this.membership.observe(entries)
    return this.log.lastIndex
  }

  newProgress(): Progress {
    const { maxInflightMessages, maxInflightBytes } = this.options
    return new Progress({
      next: this.log.lastIndex + 1,
      tick: this.ticks,
      maxInflightMessages,
      maxInflightBytes,
    })
  }

  /** Heard from within an election timeout; a leader always hears itself. */
  isActive(node: NodeId): boolean {
    if (node === this.id) return true
    const progress = this.progress.get(node)
    return progress !== undefined && this.ticks - progress.lastActiveTick <= this.options.electionTicks
  }
}
