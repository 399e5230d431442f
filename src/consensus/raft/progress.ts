import { Inflights } from './inflights.js'
import type { LogIndex, SnapshotMetadata } from './types.js'

/**
 * `probe`: where the logs agree is unknown, so one message at a time. `replicate`: they agree, so messages
 * are pipelined up to the window. `snapshot`: what the follower needs is compacted, so a snapshot is sent.
 */
export type ProgressState = 'probe' | 'replicate' | 'snapshot'

/** A snapshot on its way to one follower: one chunk at a time, so a follower costs at most one chunk. */
export interface SnapshotTransfer {
  readonly metadata: SnapshotMetadata
  /** Bytes that the follower has confirmed. */
  offset: number
  /** End of the chunk under way; equal to `offset` while the host is still reading it. */
  sentTo: number
  waitingFor: 'host' | 'peer'
  sinceTick: number
}

/** What the leader knows of one member's log. */
export interface SentAppend {
  readonly lastIndex: LogIndex
  readonly entryCount: number
  readonly bytes: number
}

export class Progress {
  /** Highest index known to be durable there. */
  match = 0
  /** The highest index that the member acknowledged while confirmed. */
  confirmedMatch = 0
  /** Whether the member was confirmed in its last response. */
  isConfirmed = true
  next: LogIndex
  state: ProgressState = 'probe'
  /** In `probe`: a message is out and unanswered. Lifted by a heartbeat response, since messages get lost. */
  probeSent = false
  /** In `probe`: an append from `next` on has been sent before, and may still be on its way. */
  isProbeRepeated = false
  /** Highest commit index that the leader has sent to this member, in an append or a `commit` message. */
  sentCommit = 0
  lastActiveTick: number
  transfer: SnapshotTransfer | undefined
  readonly inflights: Inflights

  constructor(start: {
    readonly next: LogIndex
    readonly tick: number
    readonly maxInflightMessages: number
    readonly maxInflightBytes: number
  }) {
    this.next = start.next
    this.lastActiveTick = start.tick
    this.inflights = new Inflights({
      maxMessages: start.maxInflightMessages,
      maxBytes: start.maxInflightBytes,
    })
  }

  get paused(): boolean {
    if (this.state === 'probe') return this.probeSent
    return this.state === 'snapshot' || this.inflights.full
  }

  becomeProbe(): void {
    // After a snapshot the follower is known to hold it, even when that was not confirmed by an append yet.
    this.next = this.match + 1
    this.#enter('probe')
  }

  becomeReplicate(): void {
    this.next = this.match + 1
    this.#enter('replicate')
  }

  becomeSnapshot(metadata: SnapshotMetadata, tick: number): void {
    this.#enter('snapshot')
    this.transfer = { metadata, offset: 0, sentTo: 0, waitingFor: 'host', sinceTick: tick }
  }

  #enter(state: ProgressState): void {
    this.state = state
    this.probeSent = false
    this.isProbeRepeated = false
    this.transfer = undefined
    this.inflights.reset()
  }

  /** An append with entries up to `lastIndex` has left. */
  sent({ lastIndex, entryCount, bytes }: SentAppend): void {
    if (this.state === 'probe') {
      this.probeSent = true
      this.isProbeRepeated = true
    } else if (entryCount > 0) {
      this.next = lastIndex + 1
      this.inflights.add(lastIndex, bytes)
    }
  }

  /** The follower holds everything up to `index`. False when the leader knew that already. */
  acknowledged(index: LogIndex, isConfirmed: boolean): boolean {
    const isNews = index > this.match || (isConfirmed && index > this.confirmedMatch)
    if (isConfirmed) this.confirmedMatch = Math.max(this.confirmedMatch, index)
    this.match = Math.max(this.match, index)
    this.next = Math.max(this.next, index + 1)
    return isNews
  }

  /**
   * Resets the progress of a member whose disk is an older copy. Its acknowledgements are void, and the logs may
   * agree up to `hintIndex`.
   */
  wentBack(hintIndex: number): void {
    this.match = 0
    this.becomeProbe()
    this.next = hintIndex + 1
  }

  /**
   * The follower refused an append after `rejectedIndex` and suggests `hintIndex` as the place where the logs may
   * agree. False for an outdated refusal, which must change nothing.
   */
  rejected(rejectedIndex: LogIndex, hintIndex: LogIndex): boolean {
    if (this.state === 'replicate') {
      if (rejectedIndex <= this.match) return false
      this.becomeProbe()
      return true
    }
    if (this.state === 'snapshot' || this.next - 1 !== rejectedIndex) return false
    this.next = Math.max(Math.min(rejectedIndex, hintIndex + 1), this.match + 1)
    this.probeSent = false
    this.isProbeRepeated = false
    return true
  }
}
