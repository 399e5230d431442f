import type { MembershipChange } from './configuration.js'
import type { Refusal } from './refusals.js'
import type { Entry, LogIndex, NodeId, SnapshotMetadata, Term } from './types.js'

/**
 * Everything that members say to each other. `term` is the sender's, except in a `pre-vote` and its grant,
 * where it is the term that the candidate would take; the five request messages at the end carry 0, since
 * what they say does not depend on a term.
 */
export type Message =
  | PreVote
  | PreVoteResponse
  | Vote
  | VoteResponse
  | Append
  | AppendResponse
  | Heartbeat
  | CommitNews
  | HeartbeatResponse
  | SnapshotChunk
  | SnapshotResponse
  | TimeoutNow
  | Propose
  | ProposeResponse
  | ReadRequest
  | ReadResponse
  | TransferRequest

export type MessageType = Message['type']

interface Envelope {
  readonly from: NodeId
  readonly to: NodeId
  readonly term: Term
}

/**
 * A message that states whether its sender is confirmed: a vote request, or a response that counts towards a quorum.
 */
interface Vouched extends Envelope {
  /** False while the sender's disk may be an older copy: see `confirmation.ts`. */
  readonly isConfirmed: boolean
}

interface Ballot extends Vouched {
  /**
   * A random id of the candidacy, echoed in the response, so that a response to an earlier candidacy is not counted.
   */
  readonly ballot: number
}

export interface PreVote extends Ballot {
  readonly type: 'pre-vote'
  readonly lastIndex: LogIndex
  readonly lastTerm: Term
}

export interface PreVoteResponse extends Ballot {
  readonly type: 'pre-vote-response'
  readonly granted: boolean
}

export interface Vote extends Ballot {
  readonly type: 'vote'
  readonly lastIndex: LogIndex
  readonly lastTerm: Term
  /** The leader requested this election, so voters ignore that they have recently heard from it. */
  readonly transfer: boolean
}

export interface VoteResponse extends Ballot {
  readonly type: 'vote-response'
  readonly granted: boolean
}

export interface Append extends Envelope {
  readonly type: 'append'
  readonly previousIndex: LogIndex
  readonly previousTerm: Term
  /** Contiguous from `previousIndex + 1`. */
  readonly entries: readonly Entry[]
  readonly commit: LogIndex
}

export interface AppendResponse extends Vouched {
  readonly type: 'append-response'
  readonly rejected: boolean
  /** Durable up to here; or, when rejected, the `previousIndex` that did not match. */
  readonly index: LogIndex
  /** When rejected: where the logs may agree. */
  readonly hintIndex: LogIndex
  readonly hintTerm: Term
}

export interface Heartbeat extends Envelope {
  readonly type: 'heartbeat'
  /** Never beyond what the receiver is known to hold. */
  readonly commit: LogIndex
  /** The leader's latest read round, to be echoed. */
  readonly readSequence: number
}

/**
 * Announces the commit index when no append is due to carry it. It has no response, since heartbeats repeat the
 * index.
 */
export interface CommitNews extends Envelope {
  readonly type: 'commit'
  /** Never beyond what the receiver is known to hold. */
  readonly commit: LogIndex
}

export interface HeartbeatResponse extends Vouched {
  readonly type: 'heartbeat-response'
  readonly readSequence: number
}

export interface SnapshotChunk extends Envelope {
  readonly type: 'snapshot'
  readonly snapshot: SnapshotMetadata
  /** Byte position of `data` in the snapshot. */
  readonly offset: number
  readonly data: Uint8Array
  readonly last: boolean
}

export interface SnapshotResponse extends Envelope {
  readonly type: 'snapshot-response'
  readonly snapshotIndex: LogIndex
  /** The chunk was not the one that is needed next; the transfer goes on at `nextOffset`. */
  readonly rejected: boolean
  readonly nextOffset: number
}

/** Stand for election at once, without pre-vote (leadership transfer, thesis 3.10). */
interface TimeoutNow extends Envelope {
  readonly type: 'timeout-now'
}

export type Proposal =
  | { readonly kind: 'command'; readonly data: Uint8Array }
  | { readonly kind: 'change'; readonly change: MembershipChange }

/** All that a member has proposed since it last sent something, in order. */
export interface Propose extends Envelope {
  readonly type: 'propose'
  /** The id of the first proposal; see `batchedId`. */
  readonly requestId: string
  readonly proposals: readonly Proposal[]
}

export type ProposalAnswer =
  | { readonly status: 'accepted'; readonly index: LogIndex; readonly term: Term }
  | { readonly status: 'refused'; readonly reason: Refusal }

export interface ProposeResponse extends Envelope {
  readonly type: 'propose-response'
  readonly requestId: string
  /** One for each of the proposals, in their order. */
  readonly answers: readonly ProposalAnswer[]
}

export interface ReadRequest extends Envelope {
  readonly type: 'read'
  readonly requestId: string
}

export type ReadAnswer =
  | { readonly status: 'confirmed'; readonly index: LogIndex }
  | { readonly status: 'refused'; readonly reason: Refusal }

export interface ReadResponse extends Envelope {
  readonly type: 'read-response'
  readonly requestId: string
  readonly answer: ReadAnswer
}

export interface TransferRequest extends Envelope {
  readonly type: 'transfer'
  readonly target: NodeId
}

/** Longest request id that a peer may use. */
export const MAX_REQUEST_ID_LENGTH = 64

/** The message types that are independent of terms. */
const TERMLESS: ReadonlySet<MessageType> = new Set<MessageType>([
  'propose',
  'propose-response',
  'read',
  'read-response',
  'transfer',
])

export function isTermless(type: MessageType): boolean {
  return TERMLESS.has(type)
}

/**
 * The messages that promise something about the disk, and so wait for the sync: votes, acknowledgements and
 * candidacies. A leader may send appends before its own write completes, because it counts itself only afterwards
 * (thesis 10.2.1).
 */
const AFTER_PERSIST: ReadonlySet<MessageType> = new Set<MessageType>([
  'vote',
  'vote-response',
  'append-response',
  'snapshot-response',
])

const VOUCHED: ReadonlySet<MessageType> = new Set<MessageType>([
  'pre-vote',
  'pre-vote-response',
  'vote',
  'vote-response',
  'append-response',
  'heartbeat-response',
])

/** Whether messages of this type carry `isConfirmed`. */
export function isVouched(type: MessageType): boolean {
  return VOUCHED.has(type)
}

export function waitsForDisk(type: MessageType): boolean {
  return AFTER_PERSIST.has(type)
}

type WithoutEnvelope<M> = M extends Message
  ? Omit<M, 'from' | 'term' | 'isConfirmed'> & { readonly term?: Term }
  : never

/** A message without the sender's fields. `term` defaults to the core's current term. */
export type Draft = WithoutEnvelope<Message>
