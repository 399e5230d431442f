import type { RaftCore } from './core.js'
import type { Message, MessageType } from './messages.js'

/** Why this member rejected a message. A message for another node is ignored and needs no reason. */
export type RejectionReason = keyof typeof IS_VIOLATION

/**
 * For each reason: whether a member of this version can never send such a message, whatever was lost, late or
 * repeated on the way. The host may then end the connection. The others happen in races and are only counted.
 */
const IS_VIOLATION = {
  /** The term is so large that later terms could not be represented exactly. */
  'term-out-of-range': true,
  /** Entries or a snapshot of a term later than that of the leader who sends them. */
  'entries-of-a-later-term': true,
  /** A second leader in the present term. */
  'second-leader': true,
  /**
   * A non-member announces a commit index beyond this log. From a member that is no violation, because it may be
   * counting entries that this member lost when its disk was restored.
   */
  'stranger-commits-beyond-log': true,
  'commit-beyond-log': false,
  /**
   * The sender is in no membership that this log holds. It may be a removed member that does not know of its removal.
   * It may also be a new member whose entry has not arrived yet. This member accepts a new leader or candidate once the
   * present leader is silent (thesis 4.1 and 4.2.3).
   */
  'not-a-member': false,
  /** Only the leader may transfer leadership, and the sender may have led until a moment ago. */
  'not-the-leader': false,
} as const

export function isViolation(reason: RejectionReason): boolean {
  return IS_VIOLATION[reason]
}

/** The highest term accepted from a peer, chosen so that later increments stay exact. */
export const MAX_TERM = 2 ** 48

/** The message types that only a leader sends. */
export const FROM_LEADER: ReadonlySet<MessageType> = new Set<MessageType>([
  'append',
  'heartbeat',
  'commit',
  'snapshot',
])

/**
 * Validates a message against the membership and the log before it changes any state. If the result is undefined,
 * handling the message cannot violate an invariant.
 */
export function reasonToReject(core: RaftCore, message: Message): RejectionReason | undefined {
  if (message.term > MAX_TERM) return 'term-out-of-range'
  // A leader that removes itself keeps leading until that entry is committed (thesis 4.2.2).
  const isMember = message.from === core.leader || core.membership.knows(message.from)
  return reasonInContents(core, message, isMember) ?? reasonInSender(core, message, isMember)
}

function reasonInContents(core: RaftCore, message: Message, isMember: boolean): RejectionReason | undefined {
  switch (message.type) {
    case 'append': {
      const { entries, previousTerm, term } = message
      const lastTerm = entries[entries.length - 1]?.term ?? previousTerm
      return lastTerm > term ? 'entries-of-a-later-term' : undefined
    }
    case 'snapshot':
      return message.snapshot.term > message.term ? 'entries-of-a-later-term' : undefined
    case 'heartbeat':
    case 'commit':
      // An unconfirmed member knows that it may have forgotten entries, and does not rely on this.
      if (message.term < core.term || message.commit <= core.log.lastIndex || !core.isConfirmed)
        return undefined
      return isMember ? 'commit-beyond-log' : 'stranger-commits-beyond-log'
    default:
      return undefined
  }
}

function reasonInSender(core: RaftCore, message: Message, isMember: boolean): RejectionReason | undefined {
  const { from, term, type } = message
  // Responses are matched against this member's own requests, and a member without a group must accept the leader
  // that adds it.
  const isAnswer = type === 'propose-response' || type === 'read-response'
  if (!isMember && core.membership.current.voters.length > 0 && !isAnswer && !isOfClient(message)) {
    // Accept a leader or candidate whose promotion has not arrived here yet, but only once the current leader is
    // silent.
    if (core.isLoyalToLeader || !(FROM_LEADER.has(type) || isElection(type))) return 'not-a-member'
  }
  if (FROM_LEADER.has(type) && term === core.term && core.leader !== undefined && core.leader !== from)
    return 'second-leader'
  if (type === 'timeout-now' && term === core.term && core.leader !== undefined && core.leader !== from)
    return 'not-the-leader'
  return undefined
}

/** A server that follows the log without being a member reads and proposes commands too, but changes no membership. */
function isOfClient(message: Message): boolean {
  if (message.type === 'propose') return message.proposals.every(({ kind }) => kind === 'command')
  return message.type === 'read'
}

function isElection(type: MessageType): boolean {
  return type === 'vote' || type === 'pre-vote'
}
