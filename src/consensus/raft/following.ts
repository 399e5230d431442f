import { members } from './configuration.js'
import type { RaftCore } from './core.js'
import type { Append, SnapshotChunk } from './messages.js'
import type { LogIndex, NodeId, SnapshotMetadata, Term } from './types.js'

/** How far a node that follows the log without being a member has come. */
export interface FollowerPosition {
  readonly node: NodeId
  readonly term: Term
  readonly commit: LogIndex
  /** The snapshot that it is receiving and the next byte that it needs of it, or 0 and 0. */
  readonly snapshotIndex: LogIndex
  readonly offset: number
}

/** The host's latest snapshot. */
export interface StoredSnapshot {
  readonly metadata: SnapshotMetadata
  readonly bytes: Uint8Array
}

export function positionOf({ id, incoming, leader, log, term }: RaftCore): FollowerPosition {
  // The core refuses to continue a transfer under another leader or term, and a feeder never hears of that refusal.
  const canContinue = incoming !== undefined && incoming.from === leader && incoming.term === term
  const [snapshotIndex, offset] = canContinue ? [incoming.snapshot.index, incoming.nextOffset] : [0, 0]
  return { node: id, term, commit: log.committed, snapshotIndex, offset }
}

/**
 * Returns the next message for a follower that is no member, in the name of the leader. It carries only what is
 * committed, which the leader holds too (leader completeness), so the follower cannot tell it from the leader's own.
 */
export function messageFor(
  core: RaftCore,
  follower: FollowerPosition,
  stored: StoredSnapshot | undefined,
): Append | SnapshotChunk | undefined {
  const { leader, log, options } = core
  if (leader === undefined || members(core.membership.current).includes(follower.node)) return undefined
  // A former voter may have reached a later term in vain. No leader hears of that term, since it is no member.
  const envelope = { from: leader, to: follower.node, term: Math.max(core.term, follower.term) }
  const previousIndex = Math.min(follower.commit, log.committed)
  const previousTerm = log.termAt(previousIndex)
  if (previousTerm !== undefined) {
    const bounds = {
      maxEntries: options.maxAppendEntries,
      maxBytes: options.maxAppendBytes / 2,
      through: log.committed,
    }
    const entries = log.slice(previousIndex + 1, bounds)
    return { type: 'append', ...envelope, previousIndex, previousTerm, entries, commit: log.committed }
  }
  if (stored === undefined) return undefined
  const { bytes, metadata: snapshot } = stored
  const offset = follower.snapshotIndex === snapshot.index ? follower.offset : 0
  const data = bytes.subarray(offset, offset + options.snapshotChunkBytes)
  return { type: 'snapshot', ...envelope, snapshot, offset, data, last: offset + data.length >= bytes.length }
}
