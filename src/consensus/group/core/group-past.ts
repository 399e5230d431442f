import { encodeMessage } from '../../../base/codec/encode.js'
import { expectBoolean, expectTuple, expectUint } from '../../../base/codec/expect.js'
import { MessageType } from '../../../base/codec/message-type.js'
import type { WireTuple } from '../../../base/codec/wire-value.js'
import { endedFromValue, MAX_ENDED_GROUPS } from './group-advertisement.js'

/** The journalled record of the strong groups that this server no longer belongs to. */
export class GroupPast {
  private belonged = false
  private known: readonly string[] = []
  private highestRevision = 0
  /**
   * Groups abandoned without proof that they ended. Like the voters of such a group, the list lives only in memory.
   */
  private givenUp: readonly string[] = []
  private isWritten = false

  /**
   * Whether this server may have belonged to a group that it no longer knows of, because its journal was lost or its
   * replica has changed. If so, it asks its peers before founding a group.
   */
  get mayHaveBelonged(): boolean {
    return this.belonged
  }

  /** Groups that this server has left because they had ended, oldest first. It never enters them again. */
  get ended(): readonly string[] {
    return this.known
  }

  /** Whether this server never enters that group again. */
  isPast(groupId: string): boolean {
    return this.known.includes(groupId) || this.givenUp.includes(groupId)
  }

  /** The highest revision of those groups' stores. Fencing tokens up to this value may have been issued. */
  get revision(): number {
    return this.highestRevision
  }

  replay(tuple: WireTuple): void {
    const fields = expectTuple(tuple, 4, 'raft_past')
    this.belonged = expectBoolean(fields[1], 'raft_past.may_have_belonged')
    this.known = endedFromValue(fields[2])
    this.highestRevision = expectUint(fields[3], 'raft_past.revision')
    this.isWritten = true
  }

  /**
   * Called at startup, after replay. `isFirstStart` means that the server had no key until now. If the key existed
   * but the journal lacks this record, the server has lost an earlier journal.
   */
  begin(isFirstStart: boolean): void {
    if (!this.isWritten && !isFirstStart) this.belonged = true
  }

  /** Records that this server left a group that had not ended. */
  leftGroup(): void {
    this.belonged = true
  }

  /**
   * `isCertain` means that the group's log records the end. Otherwise this server abandons the group without
   * advertising it as ended.
   */
  groupEnded(groupId: string, revision: number, isCertain: boolean): void {
    this.belonged = true
    this.highestRevision = Math.max(this.highestRevision, revision)
    if (isCertain) this.known = withLatest(this.known, groupId)
    else this.givenUp = withLatest(this.givenUp, groupId)
  }

  record(): Uint8Array {
    this.isWritten = true
    return encodeMessage([MessageType.raftPast, this.belonged, [...this.known], this.highestRevision])
  }
}

function withLatest(groups: readonly string[], latest: string): string[] {
  return [...groups.filter((groupId) => groupId !== latest), latest].slice(-MAX_ENDED_GROUPS)
}
